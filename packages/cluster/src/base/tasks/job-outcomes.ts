import { ConclaveError, type OptionNames } from '@conclave/core'
import type { TaskEnd } from './outcome.ts'
import type { TaskError } from './task-error.ts'

/** The value of a task. */
export interface TaskResult<Output> {
  readonly index: number
  readonly value: Output
  /** The number of the attempt, from 1. */
  readonly attempt: number
  /** The node that ran the task. */
  readonly workerId: string
  /** The version of that node's task code. Absent if a node of an earlier release took part. */
  readonly codeVersion?: string | undefined
}

/** A task that failed in every attempt that its job allows. */
export interface TaskFailure {
  readonly index: number
  /** What the last attempt threw. */
  readonly error: TaskError
  readonly attempt: number
  readonly workerId: string
  /** Absent if no attempt has reported the failure. */
  readonly codeVersion?: string | undefined
}

/** How one task ended. If a job is cancelled, its tasks without a result are `cancelled`. */
export type TaskOutcome<Output> =
  | ({ readonly status: 'succeeded' } & TaskResult<Output>)
  | ({ readonly status: 'failed' } & TaskFailure)
  | { readonly status: 'cancelled'; readonly index: number }

/** Some tasks of a job failed. The results of all other tasks were delivered before. */
export class TasksFailedError extends ConclaveError {
  override readonly name = 'TasksFailedError'
  /** By index. */
  readonly failures: readonly TaskFailure[]
  constructor(jobId: string, taskCount: number, failures: readonly TaskFailure[]) {
    const { index, error } = failures[0]!
    super(
      `${failures.length} of the ${taskCount} tasks of job ${jobId} failed, the first is task ${index}: ${error.message}`,
      { code: 'TASKS_FAILED' },
    )
    this.failures = failures
  }
}

/** The job was cancelled before all of its tasks had run. */
export class JobCancelledError extends ConclaveError {
  override readonly name = 'JobCancelledError'
  constructor(jobId: string) {
    super(`job ${jobId} was cancelled`, { code: 'JOB_CANCELLED' })
  }
}

/**
 * The leader abandoned a job because its stored data is corrupt, or because its fixed leader no longer leads. Results
 * that were recorded earlier were delivered.
 */
export class JobFailedError extends ConclaveError {
  override readonly name = 'JobFailedError'
  constructor(jobId: string, reason: string) {
    super(`job ${jobId} has failed: ${reason}`, { code: 'JOB_FAILED' })
  }
}

export interface ResultOptions {
  /**
   * Whether to yield results in the order of the inputs, so that each waits for the results before it. Default `false`:
   * as they arrive.
   */
  readonly ordered?: boolean | undefined
  /** Aborts the reading, but not the job. */
  readonly signal?: AbortSignal | undefined
}

export const RESULT_OPTIONS: OptionNames<ResultOptions> = { ordered: true, signal: true }

/** Yields the values among the outcomes, and then throws for the others. */
export async function* resultsOf<Output>(
  job: { readonly id: string; readonly taskCount: number },
  outcomes: AsyncIterable<TaskOutcome<Output>>,
): AsyncGenerator<TaskResult<Output>, void, undefined> {
  const failures: TaskFailure[] = []
  let isCancelled = false
  for await (const outcome of outcomes) {
    if (outcome.status === 'succeeded') {
      const { index, value, attempt, workerId, codeVersion } = outcome
      yield { index, value, attempt, workerId, codeVersion }
    } else if (outcome.status === 'failed') {
      const { index, error, attempt, workerId, codeVersion } = outcome
      failures.push({ index, error, attempt, workerId, codeVersion })
    } else {
      isCancelled = true
    }
  }
  if (isCancelled) throw new JobCancelledError(job.id)
  if (failures.length === 0) return
  failures.sort((a, b) => a.index - b.index)
  throw new TasksFailedError(job.id, job.taskCount, failures)
}

/** For a failure, `value` is the `TaskError`. */
type StoredResult = TaskResult<unknown> & { readonly end: TaskEnd }

export function toOutcome<Output>({
  index,
  end,
  attempt,
  workerId,
  value,
  codeVersion,
}: StoredResult): TaskOutcome<Output> {
  if (end === 'succeeded')
    return { status: 'succeeded', index, value: value as Output, attempt, workerId, codeVersion }
  return { status: 'failed', index, error: value as TaskError, attempt, workerId, codeVersion }
}

/** Yields the outcomes in the order of their indexes. */
export async function* inOrder<T extends { readonly index: number }>(
  outcomes: AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  const waiting = new Map<number, T>()
  let next = 0
  for await (const outcome of outcomes) {
    waiting.set(outcome.index, outcome)
    for (let due = waiting.get(next); due !== undefined; due = waiting.get(next)) {
      waiting.delete(next++)
      yield due
    }
  }
}
