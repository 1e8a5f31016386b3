import {
  checkByRules,
  DELAY,
  JOB_LIMIT_RULES,
  orNull,
  TASK_RULES,
  type Rules,
} from '../base/tasks/option-rules.ts'
import { DEFAULT_ATTEMPTS } from '../base/tasks/retry-rules.ts'
import type { RateLimit, TaskBackoff } from '../base/tasks/task-options.ts'
import type { ValueEncoding } from '../base/tasks/value-encoding.ts'

/**
 * How the tasks of a job find their workers. Only `elected` survives the death of any process. The other two show what goes
 * wrong without an elected leader.
 *
 * - `elected`: the leader gives tasks to workers that have time, and another leader can take over.
 * - `fixed-leader`: the same, but only the first leader may lead the job. The job fails if that leader dies.
 * - `static`: each worker gets an equal share at the start. If a worker dies, the tasks of its share fail.
 */
export type Distribution = (typeof DISTRIBUTIONS)[number]
const DISTRIBUTIONS = ['static', 'fixed-leader', 'elected'] as const

/** How the leader runs the tasks of a job. The job's record contains these options, with their defaults. */
export interface JobOptions {
  /**
   * How often a task is tried before it is recorded as failed. Default 3. With 1, the loss of a worker also fails the
   * task. A task that throws an `UnrecoverableError` is not tried again.
   */
  readonly attempts: number
  /** How long a task waits after a failed attempt. Default: not at all. A task whose worker died never waits. */
  readonly backoff?: TaskBackoff | undefined
  /**
   * How long an attempt at a task may take, in milliseconds. After that, its `signal` aborts, and the attempt fails with a
   * `TaskTimeoutError`. Default: no limit.
   */
  readonly timeoutMs?: number | undefined
  /**
   * How long the whole job may take, in milliseconds since its submission began. After that, all tasks without a result fail
   * with a `JobDeadlineError`. Default: no limit.
   */
  readonly deadlineMs?: number | undefined
  /** How long the job waits before its first task, in milliseconds since its submission began. Default 0. */
  readonly delayMs?: number | undefined
  /** Jobs with a higher priority run first, then older ones. Running tasks are not interrupted. Default 0. */
  readonly priority?: number | undefined
  /** How many tasks of the job may run at a time in the whole cluster. Default: no limit. */
  readonly concurrency?: number | undefined
  /** How many tasks of the job may start in a period, in the whole cluster. Default: no limit. */
  readonly rateLimit?: RateLimit | undefined
  /** Only workers with all of these `labels` run the job. Default: all workers. */
  readonly needs?: readonly string[] | undefined
  /** How long the servers keep the finished job and its results, in milliseconds. Default one hour. */
  readonly retentionMs: number
  /** How tasks are distributed to workers. Default `elected`. */
  readonly distribution?: Distribution | undefined
  /**
   * How inputs and results travel. With `rich`, bytes, dates, maps, sets and big integers arrive intact. Default `json`.
   */
  readonly encoding?: ValueEncoding | undefined
}

export type Optional<T> = { readonly [Name in keyof T]?: T[Name] | undefined }

/** The valid values of each option. */
const STORED_RULES: Rules<JobOptions> = {
  ...TASK_RULES,
  ...JOB_LIMIT_RULES,
  delayMs: DELAY,
  retentionMs: {
    isValid: value => Number.isFinite(value) && (value as number) >= 0,
    mustBe: 'a number of milliseconds from 0',
  },
  distribution: {
    isValid: value => (DISTRIBUTIONS as readonly unknown[]).includes(value),
    mustBe: `one of ${DISTRIBUTIONS.join(', ')}`,
  },
}

export const JOB_RULES: Rules<JobOptions> = {
  ...STORED_RULES,
  attempts: orNull(STORED_RULES.attempts),
  retentionMs: orNull(STORED_RULES.retentionMs),
}

const REQUIRED: readonly string[] = ['attempts', 'retentionMs'] satisfies (keyof JobOptions)[]

/** Whether a stored record contains valid options. */
export function hasJobOptions(record: Readonly<Record<string, unknown>>): boolean {
  return Object.entries(STORED_RULES).every(([name, rule]) =>
    record[name] === undefined ? !REQUIRED.includes(name) : rule.isValid(record[name]),
  )
}

/** Applies the defaults. Throws `UsageError` for an unknown option, and for a value that can never work. */
export function resolveJobOptions(given: Optional<JobOptions>): JobOptions {
  const options = {
    ...given,
    attempts: given.attempts ?? DEFAULT_ATTEMPTS,
    retentionMs: given.retentionMs ?? 3_600_000,
  }
  checkByRules('submit', options, JOB_RULES)
  return options
}

/** Stores the jitter beside the backoff, because the stored format has it there. */
export function toStored<Options extends JobOptions>(options: Options): Options {
  if (options.backoff?.jitter === undefined) return options
  const { jitter, ...backoff } = options.backoff
  return { ...options, backoff, jitter }
}

export function fromStored<Options extends JobOptions>(stored: Options & { jitter?: boolean }): Options {
  const { jitter, ...options } = stored
  return jitter === undefined ? stored : ({ ...options, backoff: { ...stored.backoff, jitter } } as Options)
}
