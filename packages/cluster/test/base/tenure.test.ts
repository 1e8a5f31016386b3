import { expect, test } from 'vitest'
import { NEAR_DEADLINE_MS, tenureOf } from '../../src/base/tasks/tenure.ts'

test.for([
  [{}, 'link'],
  [{ expiresInMs: NEAR_DEADLINE_MS }, 'link'],
  [{ expiresInMs: NEAR_DEADLINE_MS - 1 }, 'deadline'],
  [{ isSerial: true, expiresInMs: -1 }, 'lease'],
  [{ isLimited: true }, 'lease'],
  [{ hasOwnLease: true }, 'lease'],
  [{ isLast: true }, 'lease'],
  [{ isLast: true, mayRestart: false }, 'session'],
])('tenure - of a task with %j is %s', ([facts, tenure]) => {
  expect(tenureOf({ isLimited: false, isLast: false, mayRestart: true, ...facts })).toBe(tenure)
})
