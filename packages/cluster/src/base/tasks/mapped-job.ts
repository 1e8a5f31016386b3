import type { ResultOptions, TaskOutcome, TaskResult } from './job-outcomes.ts'
import type { QueuedTaskOptions } from './queue-options.ts'
import type { RateLimit } from './task-options.ts'

/** The options of `map`. Except for `allowFailures`, they are those of `JobOptions`. A job takes no options from its parent. */
export interface MapOptions extends Pick<
  QueuedTaskOptions,
  'attempts' | 'backoff' | 'timeoutMs' | 'priority' | 'needs' | 'encoding'
> {
  /** How many tasks of the job may run at a time in the whole cluster. Default: no limit. */
  readonly concurrency?: number | undefined
  /** How many tasks of the job may start in a period, in the whole cluster. Default: no limit. */
  readonly rateLimit?: RateLimit | undefined
  /** How long the whole job may take, in milliseconds. After that, all tasks without a result fail. Default: no limit. */
  readonly deadlineMs?: number | undefined
  /** Whether `map` resolves although tasks have failed. Read such a job with `outcomes`. Default `false`. */
  readonly allowFailures?: boolean | undefined
}

type Source<Input> = Iterable<Input> | AsyncIterable<Input>

/** The inputs of `map`. A function is called only when the inputs are needed, so a replay never opens them. */
export type MapInputs<Input> = Source<Input> | (() => Source<Input> | Promise<Source<Input>>)

/** The finished job of a `map`. Its task can read it any number of times. */
export interface MappedJob<Output> {
  /** As `cluster.job` takes it. The job is removed when its task has ended. */
  readonly id: string
  readonly taskCount: number
  /** Above 0 only with `allowFailures`. */
  readonly failedCount: number
  /** Yields the value of each task once. After the last value, throws `TasksFailedError` if tasks have failed. */
  results(options?: ResultOptions): AsyncIterableIterator<TaskResult<Output>>
  /** Yields how each task ended, including failures. */
  outcomes(options?: ResultOptions): AsyncIterableIterator<TaskOutcome<Output>>
}

/** What a journal records about a job that has finished. */
export type JobSummary = Pick<MappedJob<unknown>, 'id' | 'taskCount' | 'failedCount'>
