import type { MapOptions } from '../base/tasks/mapped-job.ts'
import { decodeValue } from '../base/tasks/value-encoding.ts'
import { parseResult, splitLines, type ParsedResult } from '../base/znodes/segment.ts'

/** A job that an attempt starts with `map`. */
export interface ChildJob {
  readonly jobId: string
  readonly parentId: string
  /** See `JobRecord.handlerQueue`. */
  readonly handlerQueue?: string | undefined
  readonly task: string
  readonly options: MapOptions
  /** Whether an existing job that has failed runs again. */
  readonly mayRetry: boolean
}

/** What a task thread asks its node about the jobs of `map`. The thread has no session of its own. */
export type JobQuestion =
  | { readonly type: 'open'; readonly attemptId: number; readonly job: ChildJob }
  /** Encoded inputs for an upload. Without any, the job is complete. */
  | { readonly type: 'inputs'; readonly upload: number; readonly lines: readonly string[] }
  | { readonly type: 'abandon'; readonly upload: number }
  | { readonly type: 'results'; readonly jobId: string; readonly segment: number }

export interface JobAnswer {
  /** The upload that waits for further inputs. Absent once the job is durable. */
  readonly upload?: number | undefined
  /** Absent after the last segment. */
  readonly segment?: Uint8Array | undefined
  /** A hub sends the encoded `ParsedResult`s instead, because segments are a stored format. */
  readonly results?: string | undefined
  /** Whether the failures in this segment are outdated, because their tasks have run again. */
  readonly isRetried?: boolean | undefined
}

/** The node's side of these questions. */
export interface JobResponder {
  answer(question: JobQuestion): Promise<JobAnswer>
  /** Abandons the uploads of attempts that have ended. */
  onEnded(outcomes: readonly { readonly attempt: { readonly id: number } }[]): void
}

/** Returns `undefined` after the last segment. */
export function parsedResultsOf({ segment, results }: JobAnswer, jobId: string): ParsedResult[] | undefined {
  if (results !== undefined) return decodeValue(results) as ParsedResult[]
  const place = `a result segment of job ${jobId}`
  const data = segment && Buffer.from(segment.buffer, segment.byteOffset, segment.length)
  return data && splitLines(data, place).map(line => parseResult(line, place))
}
