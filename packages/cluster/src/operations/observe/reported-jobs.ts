import type { JobProgress, NodeReport } from '../../base/members/node-report.ts'

/** The leader sends its report to each observer once per second, however many jobs wait. */
export const MAX_REPORTED_JOBS = 256

/**
 * Chooses the jobs for the leader's report. An observer can derive the progress of a job that has not begun, so such jobs
 * are left out first. `readyIds` names the jobs whose tasks may start now.
 */
export function reportedJobs(
  all: readonly JobProgress[],
  readyIds: ReadonlySet<string>,
): Pick<NodeReport, 'jobs' | 'omittedJobs'> {
  if (all.length <= MAX_REPORTED_JOBS) return { jobs: all }
  const rankOf = ({ jobId, recorded, pending, stalled }: JobProgress): number => {
    if (recorded > 0) return 0
    if (pending === 0) return 1
    if (stalled !== undefined) return 2
    return readyIds.has(jobId) ? 3 : Infinity
  }
  const ranked = all.filter(job => rankOf(job) < Infinity).sort((a, b) => rankOf(a) - rankOf(b))
  const omittedJobs = ranked.slice(MAX_REPORTED_JOBS).filter(({ recorded }) => recorded > 0).length
  return { jobs: ranked.slice(0, MAX_REPORTED_JOBS), omittedJobs: omittedJobs || undefined }
}
