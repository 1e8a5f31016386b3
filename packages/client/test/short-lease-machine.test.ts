import { expect, test } from 'vitest'
import { ShortLeaseMachine, type ShortLeaseEvent } from '../src/proof/short-lease-machine.ts'

const WANTED = { type: 'wanted', isWanted: true, isPaused: false } as const

function machineWith(startMs?: number, choice = 0) {
  const machine = new ShortLeaseMachine({ startMs, isClosing: false, choice })
  return (nowMs: number, event: ShortLeaseEvent) => {
    const effects = machine.step({ ...event, nowMs })
    machine.validate()
    return effects
  }
}

/** Returns a machine that has sent its create at time 0. */
function creating() {
  const step = machineWith()
  step(0, WANTED)
  step(0, { type: 'offered', permits: 2 })
  expect(step(0, { type: 'listed', taken: [] })).toEqual([
    { type: 'store', startMs: 0 },
    { type: 'create', permit: 0 },
  ])
  return step
}

test('short lease - a write counts from its sending, and adds at most one interval', () => {
  const step = creating()
  expect(step(4_000, { type: 'succeeded' })).toEqual([{ type: 'store', startMs: 0 }, { type: 'renew' }])
  expect(step(4_010, { type: 'succeeded' })).toEqual([{ type: 'store', startMs: 500 }, { type: 'renew' }])
  expect(step(4_020, { type: 'succeeded' })).toEqual([{ type: 'store', startMs: 4_010 }])
  expect([step(4_509, { type: 'wake' }), step(4_510, { type: 'wake' })]).toEqual([[], [{ type: 'renew' }]])
})

test('short lease - only a definite refusal lifts the deadline, and allows another create', () => {
  const step = creating()
  expect(step(1, { type: 'refused', isTaken: true })).toEqual([
    { type: 'store', startMs: undefined },
    { type: 'list' },
  ])
  expect(step(2, { type: 'listed', taken: [0, 1] })).toEqual([])
  const doubting = creating()
  expect([doubting(1, { type: 'failed' }), doubting(501, { type: 'wake' })]).toEqual([
    [],
    [{ type: 'renew' }],
  ])
})

test('short lease - the next connection never creates again, and closes the session only after the deadline', () => {
  const step = machineWith(0)
  expect(step(5_900, WANTED)).toEqual([{ type: 'renew' }])
  expect(step(5_999, { type: 'missing' })).toEqual([])
  expect(step(6_499, { type: 'wake' })).toEqual([{ type: 'renew' }])
  expect(step(6_500, { type: 'missing' })).toEqual([{ type: 'closeSession' }])
})

test('short lease - a process that hangs renews nothing', () => {
  const step = machineWith(0)
  expect([step(900, { ...WANTED, isPaused: true }), step(901, WANTED)]).toEqual([[], [{ type: 'renew' }]])
})

test('short lease - each choice finds a free permit below the bound', () => {
  const permits = [0, 0.4, 0.99].map(choice => {
    const step = machineWith(undefined, choice)
    step(0, WANTED)
    step(0, { type: 'offered', permits: 6 })
    return step(0, { type: 'listed', taken: [3, 0, 9, 5] })[1]
  })
  expect(permits).toEqual([1, 2, 4].map(permit => ({ type: 'create', permit })))
})

test('short lease - the connection after a close repeats the close, and never renews', () => {
  const machine = new ShortLeaseMachine({ startMs: 0, isClosing: true, choice: 0 })
  expect(machine.step({ ...WANTED, nowMs: 9_000 })).toEqual([{ type: 'closeSession' }])
  expect([machine.step({ ...WANTED, nowMs: 10_000 }), machine.wakeAtMs]).toEqual([[], undefined])
})
