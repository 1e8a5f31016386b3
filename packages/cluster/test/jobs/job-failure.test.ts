import { expect, test } from 'vitest'
import { decodeJobFailure, decodeJobRecord, encodeJobRecord } from '../../src/jobs/job-record.ts'

const PATH = '/conclave/default/jobs/j'
const FAILED = {
  task: 'f',
  state: 'failed',
  taskCount: 1,
  inputBytes: 1,
  submittedAtMs: 0,
  attempts: 1,
  retentionMs: 1,
} as const

test.each([
  ['the field, whatever the words', { reason: 'it is broken', isDamaged: true }, true],
  [
    'the field, although the words name the job',
    { reason: `${PATH} has no leader`, isDamaged: false },
    false,
  ],
  ['the path in a reason of 0.5.0', { reason: `${PATH}/inputs is missing` }, true],
  ['no path in a reason of 0.5.0', { reason: 'its leader leads no more' }, false],
])('a failed job - is judged by %s', (_, failure, isDamaged) => {
  const data = encodeJobRecord({ ...FAILED, ...failure })
  expect(decodeJobFailure(data, PATH)).toEqual({ reason: failure.reason, isDamaged })
  expect(decodeJobRecord(data, PATH)).not.toHaveProperty('isDamaged')
})
