import { expect, test } from 'vitest'
import { callPatienceMs, taskPatienceMs } from '../../src/node/handlers/batch-patience.ts'

test('batch patience - a task waits until shortly before it expires', () => {
  expect([0, 1_000, 60_000, Infinity].map(taskPatienceMs)).toEqual([0, 500, 59_000, Infinity])
})

test.for([
  [4_000, undefined, 400],
  [4_000, 3_000, 400],
  [30_000, 3_000, 24_000],
  [undefined, undefined, 300],
])(
  'batch patience - a call with %s ms left, after a batch of %s ms, waits %i ms',
  ([timeoutMs, batchMs, waitMs]) => {
    expect(callPatienceMs(timeoutMs, batchMs)).toBe(waitMs)
  },
)
