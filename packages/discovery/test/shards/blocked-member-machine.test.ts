import { expect, test } from 'vitest'
import { MOVE_MEMORY_MS } from '../../src/reach/reach-map.ts'
import { BlockedMemberMachine } from '../../src/shards/blocked-member-machine.ts'

function member(ownsShards = true) {
  const machine = new BlockedMemberMachine()
  const step = (nowMs: number, isBlocked: boolean, hasSuccessor = isBlocked): boolean => {
    machine.step({ nowMs, isBlocked, hasSuccessor, ownsShards })
    return machine.isWithdrawn
  }
  /** Blocks and repairs the port, and returns how long the member then stays away. */
  const flap = (nowMs: number): number => {
    step(nowMs, true)
    step(nowMs, false)
    const { wakeAtMs = nowMs } = machine
    if (wakeAtMs > nowMs) expect([step(wakeAtMs - 1, false), step(wakeAtMs, false)]).toEqual([true, false])
    return wakeAtMs - nowMs
  }
  return { step, flap }
}

test('blocked member - withdraws only for a successor, and stays away until the repair', () => {
  const { step } = member()
  expect([step(0, true, false), step(1, true), step(2, true, false), step(3, false)]).toEqual([
    false,
    true,
    true,
    false,
  ])
})

test('blocked member - returns later after each move, and forgets old moves', () => {
  const times = [0, 60_000, 120_000, 180_000, 180_000 + MOVE_MEMORY_MS]
  expect(times.map(member().flap)).toEqual([0, 10_000, 20_000, 40_000, 0])
})

test('blocked member - without shards, a withdrawal is no move', () => {
  expect([0, 60_000].map(member(false).flap)).toEqual([0, 0])
})
