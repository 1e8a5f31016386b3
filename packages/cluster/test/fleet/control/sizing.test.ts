import { expect, test } from 'vitest'
import { GROW_AFTER_MS } from '../../../src/dispatch/slot-demand.ts'
import { EMPTY_AFTER_MS, SHRINK_AFTER_MS, Sizing, WAVES } from '../../../src/fleet/control/sizing.ts'

const TARGET = { min: 0, max: 20 }

/** Returns a function that samples one need each second, both at the start and at the end of its time. */
function sizing(size: number): (needed: number, forMs: number) => number {
  const own = new Sizing(size)
  let nowMs = 0
  return (needed, forMs) => {
    for (const endMs = nowMs + forMs; nowMs <= endMs; nowMs += 1_000) own.follow(needed, TARGET, nowMs)
    return own.within(TARGET)
  }
}

test('sizing - the first node starts at once, and further nodes when their need has lasted', () => {
  const need = sizing(0)
  expect([need(9, 0), need(9, GROW_AFTER_MS - 2_000), need(9, 0)]).toEqual([1, 1, 9])
  expect([need(99, GROW_AFTER_MS - 1_000), need(99, 0)]).toEqual([9, 20])
})

test('sizing - shrinks under load after a minute, but only by a quarter or more', () => {
  const need = sizing(8)
  expect([need(6, SHRINK_AFTER_MS - 1_000), need(6, 0), need(5, 10 * SHRINK_AFTER_MS)]).toEqual([8, 6, 6])
})

test('sizing - the last node stays for five minutes', () => {
  const need = sizing(8)
  expect([need(0, EMPTY_AFTER_MS - 1_000), need(0, 0)]).toEqual([1, 0])
})

test('sizing - a burst every two minutes causes one shrink, and the fleet shrinks after the last', () => {
  const need = sizing(1)
  const sizes = Array.from({ length: 20 }, () => (need(10, 10_000), need(1, 110_000)))
  expect(sizes).toEqual([1, ...Array(19).fill(10)])
  expect(need(1, WAVES.shrinkAfterMs)).toBe(1)
})
