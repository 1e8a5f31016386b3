import { describe, expect, test } from 'vitest'
import { GuardMachine, type GuardEvent } from '../../src/guard/guard-machine.ts'

/** A program under a lease until 10,000 ms, with 1,000 ms between SIGTERM and SIGKILL. */
class Guarded {
  readonly machine = new GuardMachine({ graceMs: 1_000, untilMs: 10_000 })
  /** What the machine did, and when. */
  readonly log: [number, string][] = []
  isGroupAlive = true

  step(nowMs: number, event: GuardEvent): void {
    for (const effect of this.machine.step({ ...event, nowMs })) {
      this.log.push([nowMs, effect.type === 'signal' ? effect.name : effect.type])
    }
    this.machine.validate()
  }

  /** Wakes the machine as it asks for it. */
  passUntil(endMs: number): void {
    for (
      let atMs = this.machine.wakeAtMs;
      atMs !== undefined && atMs <= endMs;
      atMs = this.machine.wakeAtMs
    ) {
      this.step(atMs, { type: 'wake', isGroupAlive: this.isGroupAlive })
    }
  }
}

describe('guard', () => {
  test('not renewed - SIGTERM before the end of the lease, SIGKILL at its end', () => {
    const guarded = new Guarded()
    guarded.passUntil(60_000)
    expect(guarded.log).toEqual([
      [9_000, 'SIGTERM'],
      [10_000, 'SIGKILL'],
    ])
  })

  test('renewed - the program runs on', () => {
    const guarded = new Guarded()
    for (let nowMs = 0; nowMs < 60_000; nowMs += 5_000) {
      guarded.passUntil(nowMs)
      guarded.step(nowMs, { type: 'leased', untilMs: nowMs + 10_000 })
    }
    expect(guarded.log).toEqual([])
  })

  test('renewed after SIGTERM - a program that ignores the signal gets no more time', () => {
    const guarded = new Guarded()
    guarded.passUntil(9_500)
    guarded.step(9_500, { type: 'leased', untilMs: 19_500 })
    guarded.passUntil(60_000)
    expect(guarded.log).toEqual([
      [9_000, 'SIGTERM'],
      [10_000, 'SIGKILL'],
    ])
  })

  test('the holder is killed - the program must end at once', () => {
    const guarded = new Guarded()
    guarded.step(2_000, { type: 'holderGone' })
    guarded.passUntil(60_000)
    expect(guarded.log).toEqual([
      [2_000, 'SIGTERM'],
      [3_000, 'SIGKILL'],
    ])
  })

  test('the guard itself was stopped beyond the end - SIGKILL without delay', () => {
    const guarded = new Guarded()
    guarded.step(30_000, { type: 'wake', isGroupAlive: true })
    expect(guarded.log).toEqual([[30_000, 'SIGKILL']])
  })

  test('the program ends - over as soon as its group is empty', () => {
    const guarded = new Guarded()
    guarded.step(2_000, { type: 'programEnded' })
    guarded.passUntil(2_100)
    expect(guarded.log).toEqual([])
    guarded.isGroupAlive = false
    guarded.passUntil(60_000)
    expect(guarded.log).toEqual([[2_120, 'ended']])
  })

  test('the program leaves a process behind - it gets some time to finish, and then ends', () => {
    const guarded = new Guarded()
    guarded.step(0, { type: 'leased', untilMs: 100_000 })
    guarded.step(2_000, { type: 'programEnded' })
    guarded.step(3_000, { type: 'leased', untilMs: 103_000 })
    guarded.passUntil(60_000)
    expect(guarded.log).toEqual([
      [7_000, 'SIGTERM'],
      [12_000, 'SIGKILL'],
      [12_020, 'ended'],
    ])
  })

  test('the lease ends while a process is left - it ends with the lease', () => {
    const guarded = new Guarded()
    guarded.step(8_500, { type: 'programEnded' })
    guarded.passUntil(60_000)
    expect(guarded.log).toEqual([
      [9_000, 'SIGTERM'],
      [10_000, 'SIGKILL'],
      [10_020, 'ended'],
    ])
  })
})
