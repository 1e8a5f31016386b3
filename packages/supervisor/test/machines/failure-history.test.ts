import { expect, test } from 'vitest'
import {
  CRASH_WINDOW_MS,
  FailureHistory,
  RECOVERY_MS,
  SHORTFALL_MS,
} from '../../src/machines/failure-history.ts'

const HEALTHY = [{ place: 0, isHealthy: true, problem: undefined }]
const STARTING = [{ place: 0, isHealthy: false, problem: undefined }]
const LOOP = 'replica 0 is in a crash loop: code 3'

test.each([
  [[], STARTING, 3_600_000, undefined],
  [[0, 1], HEALTHY, 2, undefined],
  [[0, 1, 2], HEALTHY, 1 + RECOVERY_MS, LOOP],
  [[0, 1, 2], HEALTHY, 2 + RECOVERY_MS, undefined],
  [[1, 2, CRASH_WINDOW_MS], HEALTHY, CRASH_WINDOW_MS, LOOP],
  [[0, 2, CRASH_WINDOW_MS], HEALTHY, CRASH_WINDOW_MS, undefined],
  [[0], STARTING, SHORTFALL_MS - 1, undefined],
  [[0], STARTING, SHORTFALL_MS, 'replica 0 does not recover: code 3'],
  [[0, 1, 2], [], 3, undefined],
])('failures - at %j, with the copies %j at %d ms', (failuresMs, copies, nowMs, problem) => {
  const history = new FailureHistory()
  for (const atMs of failuresMs) history.onFailure(0, 'code 3', atMs)
  expect(history.judge(copies, nowMs)).toBe(problem)
})

test('failures - a node that keeps failing its own check is a shortfall until it passes', () => {
  const history = new FailureHistory()
  const sick = [{ place: 0, isHealthy: false, problem: 'no database' }]
  expect(
    [sick, sick, HEALTHY, STARTING].map((copies, step) => history.judge(copies, step * SHORTFALL_MS)),
  ).toEqual([undefined, 'replica 0 does not recover: no database', undefined, undefined])
})

test('failures - kills from the dashboard are counted, but are no crash loop', () => {
  const history = new FailureHistory()
  for (const atMs of [0, 1, 2]) history.onFailure(0, 'killed', atMs, true)
  expect([history.failures, history.judge(HEALTHY, 3)]).toEqual([3, undefined])
})
