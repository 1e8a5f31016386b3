import { MultiError, NoAuthError, NoNodeError, ZooKeeperError } from '@conclave/client'
import { ConclaveError, isCount, isRecord, NewerFormatError } from '@conclave/core'
import { decodeRecord, encodeRecord, RecordFormat } from '../base/znodes/record-format.ts'
import { fromStored, hasJobOptions, toStored, type JobOptions } from './job-options.ts'
import { CorruptSegmentError } from '../base/znodes/segment.ts'

/**
 * `uploading`: the submitter is still writing the inputs. `submitted`: the job is durable, and the workers run its
 * tasks. `paused`: no further tasks start until somebody resumes the job. `cancelling`: the submitter has asked to cancel the job. `finished`, `cancelled` and `failed`: the job is
 * over, and all of its results are recorded. `failed` means that no leader can continue the job; `reason` explains why.
 * `removing`: a process has begun to remove the job, and the leader finishes the removal if necessary.
 */
export type JobState =
  'uploading' | 'submitted' | 'paused' | 'cancelling' | 'finished' | 'cancelled' | 'failed' | 'removing'

/** The states in which a leader works on a job. */
export type ActiveJobState = 'submitted' | 'paused' | 'cancelling'

export function isActive(state: JobState): state is ActiveJobState {
  return state === 'submitted' || state === 'paused' || state === 'cancelling'
}

/** The content of the job's own znode. */
export interface JobRecord extends JobOptions {
  /** The task's name, `module#function` or only `function`. */
  readonly task: string
  readonly state: JobState
  readonly taskCount: number
  /** Bytes in the input segments, counted into the cluster's budget. */
  readonly inputBytes: number
  /** When the submission created the job, by the submitter's clock, in milliseconds since the epoch. */
  readonly submittedAtMs: number
  /** Present once the job is finished or cancelled. */
  readonly end?: JobEnd | undefined
  /** Why the leader abandoned the job. Present once the job has failed. */
  readonly reason?: string | undefined
  /**
   * Failures in result segments below this number do not count, because their tasks run again. Present once somebody has
   * retried the job.
   */
  readonly retriedFrom?: number
  /** The only node that may lead the job. Present once a job with a fixed leader has begun. */
  readonly leader?: string | undefined
  /** The id of the queued task that has started the job with `map`. The job is removed when that task has ended. */
  readonly parentId?: string | undefined
  /** Present if a handler has mapped over a handler of its own worker. The handlers of other queues do not run the job. */
  readonly handlerQueue?: string | undefined
}

/** How a job ended: its task counts, and the size of its results. */
export interface JobEnd {
  readonly succeeded: number
  readonly failed: number
  /** When the job ended, by the leader's clock, in milliseconds since the epoch. */
  readonly finishedAtMs: number
  readonly resultBytes: number
}

/** The stored job is incomplete, or is not a job at all. */
export class CorruptJobError extends ConclaveError {
  override readonly name = 'CorruptJobError'
  constructor(path: string, what: string, cause?: unknown) {
    super(`${path} does not hold a whole job: ${what}; remove it, or use another cluster name`, {
      code: 'CORRUPT_JOB',
      cause,
    })
  }
}

/** Why a job has failed, as its record stores it. */
export interface JobFailure {
  readonly reason: string
  /** Whether the job's own znodes are the cause. Users do not see this field. */
  readonly isDamaged: boolean
}

type StoredRecord = JobRecord & Partial<Pick<JobFailure, 'isDamaged'>>

export function encodeJobRecord(record: StoredRecord): Buffer {
  const format = record.encoding === 'rich' ? RecordFormat.richValues : RecordFormat.plain
  return encodeRecord(toStored(record), format)
}

/** Throws `CorruptJobError` and `NewerFormatError`, whose messages contain `path`. */
export function decodeJobRecord(data: Uint8Array | null, path: string): JobRecord {
  const { isDamaged: _, ...record } = decodeStored(data, path)
  return record
}

/** Returns `undefined` unless the job has failed. Throws like `decodeJobRecord`. */
export function decodeJobFailure(data: Uint8Array | null, path: string): JobFailure | undefined {
  const { state, reason, isDamaged } = decodeStored(data, path)
  if (state !== 'failed' || reason === undefined) return undefined
  // Leaders up to 0.5.0 store only the reason, which then names the damaged znode.
  return { reason, isDamaged: isDamaged ?? reason.includes(path) }
}

function decodeStored(data: Uint8Array | null, path: string): StoredRecord {
  const value = fromFormat1(decodeRecord(data, path))
  if (value === undefined) throw new CorruptJobError(path, 'its record is not JSON, or has been changed')
  if (!isJobRecord(value)) throw new CorruptJobError(path, "its record is another program's")
  return fromStored(value)
}

/** Format version 1 has `maxAttempts` instead of `attempts`, and allows numbers beyond the safe integers. */
function fromFormat1(value: unknown): unknown {
  if (!isRecord(value) || typeof value['maxAttempts'] !== 'number') return value
  const { maxAttempts, ...record } = value
  return { attempts: Math.min(maxAttempts, Number.MAX_SAFE_INTEGER), ...record }
}

const STATES: readonly unknown[] = [
  'uploading',
  'submitted',
  'paused',
  'cancelling',
  'finished',
  'cancelled',
  'failed',
  'removing',
] satisfies JobState[]

/** No server has memory for this many bytes or tasks. */
const MAX_JOB_BYTES = 2 ** 36

function isJobRecord(value: unknown): value is JobRecord {
  if (!isRecord(value)) return false
  const { task, state, taskCount, inputBytes, submittedAtMs, end } = value
  const { reason, retriedFrom, leader, parentId, handlerQueue } = value
  return (
    typeof task === 'string' &&
    STATES.includes(state) &&
    isSize(taskCount) &&
    isSize(inputBytes) &&
    hasJobOptions(value) &&
    Number.isFinite(submittedAtMs) &&
    (end === undefined || isJobEnd(end)) &&
    (reason === undefined || typeof reason === 'string') &&
    (retriedFrom === undefined || isCount(retriedFrom)) &&
    (parentId === undefined || typeof parentId === 'string') &&
    (handlerQueue === undefined || typeof handlerQueue === 'string') &&
    (leader === undefined || typeof leader === 'string')
  )
}

function isJobEnd(value: unknown): value is JobEnd {
  if (!isRecord(value)) return false
  const { succeeded, failed, finishedAtMs, resultBytes } = value
  return isCount(succeeded) && isCount(failed) && Number.isFinite(finishedAtMs) && isSize(resultBytes)
}

function isSize(value: unknown): boolean {
  return isCount(value) && value <= MAX_JOB_BYTES
}

/** Whether an error concerns the stored data of one job, and not the leader or its session. */
export function isAboutJob(error: unknown): error is ConclaveError {
  return (
    error instanceof CorruptJobError ||
    error instanceof CorruptSegmentError ||
    error instanceof NewerFormatError ||
    error instanceof MultiError ||
    error instanceof NoNodeError ||
    error instanceof NoAuthError
  )
}

/** `error` must be about the job with this znode. See `isAboutJob`. */
export function failureOf(error: ConclaveError, path: string): JobFailure {
  const isDamaged = !(error instanceof ZooKeeperError) || `${error.path}/`.startsWith(`${path}/`)
  return { reason: error.message, isDamaged }
}

/** Whether the job is over. All of its results are recorded then. */
export function isOver(state: JobState): boolean {
  return state === 'finished' || state === 'cancelled' || state === 'failed'
}
