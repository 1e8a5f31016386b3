import { expect, test } from 'vitest'
import type { JobRecord } from '../../../src/jobs/job-record.ts'
import { jobPhaseOf } from '../../../src/operations/observe/job-phase.ts'

const ended = (succeeded: number, failed: number) => ({ state: 'finished', end: { succeeded, failed } })

test.each([
  ['running', {}, false],
  ['running', { submittedAtMs: 2_000 }, false],
  ['running', { delayMs: 1_000 }, false],
  ['delayed', { delayMs: 1_001 }, true],
  ['waiting', {}, true],
  ['paused', { state: 'paused' }, true],
  ['finished', ended(0, 0), false],
  ['finished', ended(2, 0), false],
  ['partlyFailed', ended(1, 1), false],
  ['failed', ended(0, 2), false],
  ['cancelled', { ...ended(0, 2), state: 'cancelled' }, false],
])('job phase - %s: %j', (phase, changes, isBlocked) => {
  const record = { state: 'submitted', submittedAtMs: 0, ...changes } as JobRecord
  expect(jobPhaseOf(record, 1_000, isBlocked)).toBe(phase)
})
