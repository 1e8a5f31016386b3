import { nodeClock } from '@conclave/core'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'

const DAY_MS = 86_400_000

beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  // Forget the spies first. Otherwise, `restoreAllMocks` in a later file would put the fake `setTimeout` back.
  vi.restoreAllMocks()
  vi.useRealTimers()
})

test('timer - it can be longer than those of Node.js', () => {
  const fired: string[] = []
  nodeClock.setTimer(60 * DAY_MS, () => fired.push('60 days'))
  nodeClock.setTimer(Infinity, () => fired.push('never'))
  nodeClock.setTimer(30 * DAY_MS, () => fired.push('cancelled')).cancel()
  vi.advanceTimersByTime(60 * DAY_MS - 1)
  expect(fired).toEqual([])
  vi.advanceTimersByTime(1)
  expect(fired).toEqual(['60 days'])
})

test('timer - a deadline that has passed gives no negative delay, of which Node.js would warn', () => {
  const setTimeout = vi.spyOn(globalThis, 'setTimeout')
  const callback = vi.fn()
  nodeClock.setTimer(-2.5, callback)
  expect(setTimeout.mock.calls).toEqual([[callback, 0]])
  vi.advanceTimersByTime(1)
  expect(callback).toHaveBeenCalledOnce()
})
