import { describe, expect, it } from 'vitest'
import type { Attempt } from '../../src/run/run-events.ts'
import type { WorkerEffect, WorkerEvent } from '../../src/run/worker-events.ts'
import { WorkerMachine } from '../../src/run/worker-machine.ts'
import type { AttemptEnd } from '../../src/base/tasks/outcome.ts'
import { ABORT_GRACE_MS } from '../../src/base/tasks/task-abort.ts'
import { attemptsOf } from '../support/run-driver.ts'

/** A linked worker with a clock, which checks itself after each step. */
class Driver {
  readonly machine = new WorkerMachine()
  nowMs = 0

  constructor(attempts: readonly Attempt[] = []) {
    this.step({ type: 'linked' })
    this.step({ type: 'assigned', attempts })
  }

  step(event: WorkerEvent): readonly WorkerEffect[] {
    const effects = this.machine.step({ ...event, nowMs: this.nowMs })
    this.machine.validate()
    return effects
  }

  end(attempt: Attempt, end: AttemptEnd = 'succeeded'): readonly WorkerEffect[] {
    return this.step({ type: 'ended', outcomes: [{ attempt, end, runMs: 1, json: '0' }] })
  }

  wake(): readonly WorkerEffect[] {
    this.nowMs = this.machine.wakeAtMs!
    return this.step({ type: 'woke' })
  }
}

describe('worker machine', () => {
  it('result - is sent again over each new link, until it is released', () => {
    const [attempt] = attemptsOf(1)
    const driver = new Driver([attempt!])
    const sent = driver.end(attempt!)
    expect(sent).toMatchObject([
      { type: 'send', backlogId: 'job', results: [{ index: 0, end: 'succeeded' }] },
    ])
    expect(driver.step({ type: 'unlinked' })).toEqual([])
    expect(driver.step({ type: 'linked' })).toEqual(sent)
    driver.step({ type: 'released', backlogId: 'job', indexes: [0] })
    expect(driver.step({ type: 'linked' })).toEqual([])
    expect(driver.machine.held()).toEqual([])
  })

  it('task that is assigned twice - runs once', () => {
    expect(new Driver(attemptsOf(1)).step({ type: 'assigned', attempts: attemptsOf(2) })).toMatchObject([
      { type: 'add', attempts: [{ index: 1 }] },
    ])
  })

  it('dropped job - its tasks are cancelled, and no others', () => {
    const attempts = attemptsOf(2)
    const driver = new Driver(attempts)
    driver.step({ type: 'assigned', attempts: attemptsOf(1, { ownerId: 'other' }) })
    expect(driver.step({ type: 'dropped', backlogId: 'job' })).toEqual([
      { type: 'cancel', ids: attempts.map(({ id }) => id) },
    ])
  })

  it('task that another worker has finished - is cancelled, and its end is not taken for a later attempt', () => {
    const [first] = attemptsOf(1)
    const driver = new Driver([first!])
    expect(driver.step({ type: 'released', backlogId: 'job', indexes: [0] })).toEqual([
      { type: 'cancel', ids: [first!.id] },
    ])
    driver.step({ type: 'assigned', attempts: attemptsOf(1) })
    expect(driver.end(first!, 'returned')).toEqual([])
  })

  it('leaving - ends when the leader has recorded or taken back everything', () => {
    const attempts = attemptsOf(2)
    const driver = new Driver(attempts)
    expect(driver.step({ type: 'leave', withinMs: 5_000 })).toEqual([{ type: 'sendLeaving' }])
    driver.end(attempts[1]!, 'returned')
    driver.step({ type: 'released', backlogId: 'job', indexes: [1] })
    driver.step({ type: 'dismissed' })
    expect(driver.end(attempts[0]!)).toMatchObject([{ type: 'send' }])
    expect(driver.step({ type: 'released', backlogId: 'job', indexes: [0] })).toEqual([{ type: 'left' }])
  })

  it('leaving - waits for aborted tasks to stop, but not for a leader to take them', () => {
    const [attempt] = attemptsOf(1)
    const driver = new Driver([attempt!])
    driver.step({ type: 'leave', withinMs: 5_000 })
    expect(driver.wake()).toEqual([])
    expect(driver.end(attempt!, 'returned')).toMatchObject([{ type: 'send', results: [{ end: 'returned' }] }])
    expect(driver.wake()).toEqual([{ type: 'left' }])
    expect(driver.nowMs).toBe(5_000 + 2 * ABORT_GRACE_MS)
  })

  it('leaving while the leader is frozen - ends when the next leader replaces the link', () => {
    const driver = new Driver()
    expect(driver.step({ type: 'leave', withinMs: 5_000 })).toEqual([{ type: 'sendLeaving' }])
    expect(driver.step({ type: 'linked' })).toEqual([{ type: 'left' }])
  })

  it('leaving without a leader - waits for a leader until the time limit', () => {
    const [attempt] = attemptsOf(1)
    const driver = new Driver([attempt!])
    driver.end(attempt!)
    driver.step({ type: 'unlinked' })
    expect(driver.step({ type: 'leave', withinMs: 5_000 })).toEqual([])
    expect(driver.wake()).toEqual([{ type: 'left' }])
    expect(driver.nowMs).toBe(5_000)
  })
})
