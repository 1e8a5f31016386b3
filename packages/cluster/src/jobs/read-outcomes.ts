import {
  inOrder,
  JobFailedError,
  RESULT_OPTIONS,
  toOutcome,
  type ResultOptions,
  type TaskOutcome,
} from '../base/tasks/job-outcomes.ts'
import { readLending } from '../base/tasks/task-wait.ts'
import type { ValueReference } from '../storage/values/value-reference.ts'
import type { ParsedResult } from '../base/znodes/segment.ts'
import { TaskEndCode } from './checkpoint.ts'
import { CorruptJobError, type JobRecord } from './job-record.ts'
import { checkStrictly } from '../base/tasks/strict-options.ts'

/** The results of a job, from the servers or from a hub. */
export interface ReadableJob {
  readonly id: string
  readonly taskCount: number
  /** For errors. */
  readonly path: string
  /** `follow` begins again after an outage. */
  readonly mayRepeat?: true
  follow(signal: AbortSignal | undefined): AsyncGenerator<ParsedResult[], JobRecord, undefined>
  readValue(reference: ValueReference, signal: AbortSignal | undefined): Promise<unknown>
}

/** Yields the outcome of each task once. */
export function readOutcomes<Output>(
  job: ReadableJob,
  options: ResultOptions,
): AsyncGenerator<TaskOutcome<Output>, void, undefined> {
  checkStrictly('outcomes', options, RESULT_OPTIONS)
  const outcomes = asTheyArrive<Output>(job, options.signal)
  return options.ordered === true ? inOrder(outcomes) : outcomes
}

async function* asTheyArrive<Output>(
  job: ReadableJob,
  signal: AbortSignal | undefined,
): AsyncGenerator<TaskOutcome<Output>, void, undefined> {
  const ended = new Uint8Array(job.taskCount)
  const segments = readLending({ jobId: job.id }, signal, limit => job.follow(limit))
  // A reader that stops early must release its request.
  await using _ = { [Symbol.asyncDispose]: async () => void (await segments.return(undefined!)) }
  let next = await segments.next()
  for (; next.done !== true; next = await segments.next()) {
    for (const result of next.value) {
      // Somebody has retried the job since this reader saw the task fail. Each task is reported once.
      if (ended[result.index] === TaskEndCode.failed) continue
      if (ended[result.index] !== TaskEndCode.none) {
        if (job.mayRepeat === true && result.index < job.taskCount) continue
        throw new CorruptJobError(
          job.path,
          `it has two results for task ${result.index}, or there is no such task`,
        )
      }
      ended[result.index] = TaskEndCode[result.end]
      yield toOutcome<Output>(
        result.isReference
          ? { ...result, value: await job.readValue(result.value as ValueReference, signal) }
          : result,
      )
    }
  }
  const { state, reason = 'no reason is recorded' } = next.value
  if (state === 'failed') throw new JobFailedError(job.id, reason)
  for (const [index, isEnded] of ended.entries())
    if (isEnded === TaskEndCode.none) yield { status: 'cancelled', index }
}
