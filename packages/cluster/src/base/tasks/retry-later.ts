import { checkOptions, ConclaveError, UsageError } from '@conclave/core'
import type { Ending } from './outcome.ts'
import type { TaskError } from './task-error.ts'

const CODE = 'RETRY_LATER'
const SCOPES = ['task', 'key', 'queue'] as const
/** A longer wait is a mistake, such as a date in the place of a duration. */
const MAX_DELAY_MS = 366 * 24 * 3_600_000

export interface RetryLaterOptions {
  /** How long to wait, in milliseconds. At most a year. A time that has passed, below 0, means now. */
  readonly delayMs: number
  /** What else must wait: the tasks with the same `key`, or the whole `queue`, on all workers. Default `task`: nothing else. */
  readonly scope?: 'task' | 'key' | 'queue' | undefined
  /** The error that has made the task wait. */
  readonly cause?: unknown
}

/**
 * A task of a queue throws this error to run again later, without losing an attempt. In a job or a call, it is an ordinary failure.
 *
 * @example
 * if (response.status === 429) throw new RetryLaterError({ delayMs: 30_000, scope: 'key' })
 */
export class RetryLaterError extends ConclaveError {
  override readonly name = 'RetryLaterError'
  /** How long the task waits, in milliseconds. */
  readonly delayMs: number
  /** What else waits. */
  readonly scope: 'task' | 'key' | 'queue'

  /** Throws `UsageError`. */
  constructor(options: RetryLaterOptions) {
    checkOptions('RetryLaterError', options, { delayMs: true, scope: true, cause: true })
    const { scope = 'task', cause } = options
    const delayMs = Number.isFinite(options.delayMs) ? Math.max(0, options.delayMs) : options.delayMs
    if (!isDelay(delayMs))
      throw new UsageError(
        `delayMs is ${String(delayMs)}; it must be a number of milliseconds from 0 to a year`,
      )
    if (!SCOPES.includes(scope))
      throw new UsageError(`scope is ${scope}; it must be 'task', 'key' or 'queue'`)
    // `endWaits` finds the postponed tasks by the pattern of this message.
    super(`the task asks to run again in ${Math.ceil(delayMs)} ms`, {
      code: 'RETRY_LATER' satisfies typeof CODE,
      retryable: true,
      cause,
    })
    this.delayMs = delayMs
    this.scope = scope
  }
}

export type Postponement = Pick<RetryLaterError, 'delayMs' | 'scope'>

/** Returns what a `RetryLaterError` asks for. Such an attempt ends as `failed`, so that older leaders still retry its task. */
export function postponementOf({ end, json }: Ending): Postponement | undefined {
  if (end !== 'failed' || !json.includes(CODE)) return undefined
  const { code, fields: { delayMs, scope } = {} } = JSON.parse(json) as TaskError
  const known = SCOPES.find(each => each === scope)
  return code === CODE && isDelay(delayMs) && known !== undefined ? { delayMs, scope: known } : undefined
}

/** Whether the attempt has asked other tasks of its queue to wait, too. */
export function holdsOthers(ending: Ending): boolean {
  return (postponementOf(ending)?.scope ?? 'task') !== 'task'
}

function isDelay(delayMs: unknown): delayMs is number {
  return typeof delayMs === 'number' && delayMs >= 0 && delayMs <= MAX_DELAY_MS
}
