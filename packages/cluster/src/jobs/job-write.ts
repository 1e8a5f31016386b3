import type { Checkpoint } from './checkpoint.ts'
import type { AttemptPage } from './failed-attempts.ts'
import type { JobEnd } from './job-record.ts'

/** One job's part of a transaction. */
export interface JobWrite {
  readonly jobId: string
  /** The result segment, if there are new results. */
  readonly segment: { readonly number: number; readonly lines: readonly string[] } | undefined
  /** A summary of all earlier segments. */
  readonly checkpoint: Checkpoint | undefined
  /** The pages of failed attempts that have changed. `isNew`: its znode does not exist yet. */
  readonly pages: readonly (AttemptPage & { readonly isNew: boolean })[]
  /** Present if this write contains the last results of the job. */
  readonly end: (Omit<JobEnd, 'finishedAtMs'> & { readonly state: 'finished' | 'cancelled' }) | undefined
}
