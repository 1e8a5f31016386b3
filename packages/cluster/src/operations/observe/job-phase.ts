import type { JobRecord, JobState } from '../../jobs/job-record.ts'

/**
 * A job's state as people read it. `waiting`: no node can run the job. `finished`: every task has succeeded. `failed`: every task
 * has failed, or the leader has abandoned the job.
 *
 * @internal
 */
export type JobPhase = Exclude<JobState, 'submitted'> | 'delayed' | 'waiting' | 'running' | 'partlyFailed'

/** `isBlocked` says that no node leads, or that no node can run the job's tasks. @internal */
export function jobPhaseOf(
  { state, end, submittedAtMs, delayMs = 0 }: JobRecord,
  nowMs: number,
  isBlocked: boolean,
): JobPhase {
  if (state === 'finished' && end !== undefined && end.failed > 0)
    return end.succeeded === 0 ? 'failed' : 'partlyFailed'
  if (state !== 'submitted') return state
  // Without a delay, a submitter's clock that is ahead means nothing.
  if (delayMs > 0 && nowMs < submittedAtMs + delayMs) return 'delayed'
  return isBlocked ? 'waiting' : 'running'
}
