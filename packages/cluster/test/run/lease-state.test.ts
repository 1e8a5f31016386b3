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
