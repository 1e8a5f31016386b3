import { expect, test } from 'vitest'
import { MAX_REPORTED_JOBS, reportedJobs } from '../../../src/operations/observe/reported-jobs.ts'

const jobs = (name: string, length: number, changes = {}) =>
  Array.from({ length }, (_, i) => ({
    jobId: `${name}${i}`,
    pending: 1,
    recorded: 0,
    failed: 0,
    averageRunMs: 0,
    ...changes,
  }))

test('reported jobs - a few jobs are all reported', () => {
  expect(reportedJobs(jobs('delayed', 3), new Set())).toEqual({ jobs: jobs('delayed', 3) })
})

test('reported jobs - 2,200 delayed jobs cost nothing, and hide no other job', () => {
  const active = [
    ...jobs('ready', 1),
    ...jobs('stalled', 1, { stalled: 'no node' }),
    ...jobs('assigned', 1, { pending: 0 }),
    ...jobs('begun', 1, { recorded: 1 }),
  ]
  const report = reportedJobs([...jobs('delayed', 2_200), ...active], new Set(['ready0', 'stalled0']))
  expect(report).toEqual({ jobs: active.toReversed() })
})

test('reported jobs - jobs with results that do not fit are counted', () => {
  const report = reportedJobs(jobs('begun', MAX_REPORTED_JOBS + 5, { recorded: 1 }), new Set())
  expect([report.jobs.length, report.omittedJobs]).toEqual([MAX_REPORTED_JOBS, 5])
})
