import type { SubmitOptions } from '@conclave/cluster'
import { parseList, UsageError } from '@conclave/core'
import type { NewJobOptions } from '../contract/jobs.ts'

/** Returns the options of a job as the cluster takes them. */
export function jobOptionsOf({
  backoffMs,
  maxBackoffMs,
  jitter,
  rateMax,
  rateDurationMs,
  needs,
  ...options
}: NewJobOptions): Omit<SubmitOptions, 'jobId' | 'budgetBytes' | 'signal'> {
  if (backoffMs === undefined && maxBackoffMs !== undefined)
    throw new UsageError('maxBackoffMs limits the waits of backoffMs, so add backoffMs')
  if (backoffMs === undefined && jitter !== undefined) throw new UsageError('jitter needs backoffMs')
  const labels = parseList(needs ?? '')
  return {
    ...options,
    backoff: backoffMs === undefined ? undefined : { delayMs: backoffMs, maxDelayMs: maxBackoffMs, jitter },
    rateLimit: rateMax === undefined ? undefined : { max: rateMax, durationMs: rateDurationMs },
    needs: labels.length === 0 ? undefined : labels,
  }
}
