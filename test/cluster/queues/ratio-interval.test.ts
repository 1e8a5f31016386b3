// @module-tag quick

import { expect, test } from 'vitest'
import { ratioInterval } from '../../../bench/queues/harness/ratio-interval.ts'

const times = (count: number, ratios: number[]) => Array.from({ length: count }, () => ratios).flat()

test('paired benchmark - a gain and an equal loss cancel out', () => {
  const { ratio, low, high } = ratioInterval([2, 0.5, 2, 0.5])
  expect(ratio).toBeCloseTo(1)
  expect(high).toBeCloseTo(3.57, 1)
  expect(low).toBeCloseTo(1 / high)
})

test('paired benchmark - a lasting phase of the machine proves less than independent rounds', () => {
  expect(ratioInterval(times(75, [1.5, 0.8])).low).toBeGreaterThan(1)
  expect(ratioInterval([...times(75, [1.5]), ...times(75, [0.8])]).low).toBeLessThan(1)
})

test('paired benchmark - one round proves nothing', () => {
  expect(ratioInterval([1])).toEqual({ ratio: 1, low: 0, high: Infinity })
})
