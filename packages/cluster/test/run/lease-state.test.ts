import { expect, test } from 'vitest'
import { LeaseState } from '../../src/run/permit/lease-state.ts'

const renew = (state: LeaseState, atMs: number, videosMs: number) =>
  state.onAnswer(
    { type: 'renewed', sentAt: [atMs, atMs], leaseMs: 10_000, queues: [['videos', videosMs]] },
    1n,
  )

test.for([
  ['also for a queue with a longer lease', 30_000, 27_000],
  ['but only the shortest, if the terms have changed', 20_000, 9_000],
] as const)('the watchdog renews the lease of a blocked thread, %s', ([, videosMs, leftMs]) => {
  const state = new LeaseState()
  renew(state, 1_000, 30_000)
  renew(new LeaseState(state.buffer), 50_000, videosMs)
  expect(state.leftMs([50_000, 50_000])).toBe(9_000)
  expect(state.leftMs([50_000, 50_000], 'videos')).toBe(leftMs)
})

test('a grace period ends with the answer of a later leader, and not of the stopping hub', () => {
  const state = new LeaseState()
  state.onAnswer({ type: 'grace' }, 1n)
  renew(state, 0, 10_000)
  expect(state.hasGrace).toBe(true)
  state.onAnswer({ type: 'renewed', sentAt: [0, 0], leaseMs: 10_000, queues: [] }, 2n)
  expect(state.hasGrace).toBe(false)
})

test.for([
  ['a running lease', 5_000, 9_999, 4_001],
  ['no lease that has run out', 5_000, 10_000, 0],
  ['no lease that lasts longer anyway', 500, 2_000, 8_000],
] as const)('lease state - an extension changes %s', ([, sentAtMs, nowMs, leftMs]) => {
  const state = new LeaseState()
  const sentAt = ms => ({ type: 'renewed', sentAt: [ms, ms], leaseMs: 10_000, queues: [] }) as const
  state.onAnswer(sentAt(1_000), 1n)
  state.extend(sentAt(sentAtMs), [nowMs, nowMs])
  expect(state.leftMs([nowMs, nowMs])).toBe(leftMs)
})
