import { expect, test } from 'vitest'
import { callPatienceMs, taskPatienceMs } from '../../src/node/handlers/batch-patience.ts'

test('batch patience - a task waits until shortly before it expires', () => {
  expect([0, 1_000, 60_000, Infinity].map(taskPatienceMs)).toEqual([0, 500, 59_000, Infinity])
})

test('batch patience - a call waits until its deadline is known to be near', () => {
  expect([4_500, 20_000, 60_000, undefined].map(callPatienceMs)).toEqual([1_125, 5_000, 30_000, Infinity])
})
