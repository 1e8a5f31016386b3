import type { ProgramInfo } from '@conclave/cluster'
import { expect, test } from 'vitest'
import { describeTraffic, programTable } from '../../src/terminal/describe-programs.ts'

const SERVED = { requestsPerSecond: 20, errorRatio: 0, medianMs: 3, p99Ms: 9 }

test.each([
  [0, 0, '20 requests/s  0 % 5xx  median 3 ms  p99 9 ms'],
  [18, 2, '20 requests/s  50 % failed  18 shed/s  2 unanswered/s  0 % 5xx  median 3 ms  p99 9 ms'],
])('traffic - shows %d shed and %d unanswered requests only if there are any', (shed, unanswered, line) => {
  const traffic = {
    ...SERVED,
    failureRatio: shed > 0 ? 0.5 : 0,
    shedPerSecond: shed,
    unansweredPerSecond: unanswered,
  }
  const program = { name: 'web', ready: 1, desired: 1, restarts: 0, traffic } as ProgramInfo
  const hasColumns = /FAILED +SHED\/S +UNANSWERED\/S/.test(JSON.stringify(programTable([program], [])))
  expect([describeTraffic(traffic), hasColumns]).toEqual([line, shed > 0])
})
