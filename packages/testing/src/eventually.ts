import { messageOf, TimeoutError } from '@conclave/core'
import { setTimeout as delay } from 'node:timers/promises'

export interface EventuallyOptions {
  /** Maximum time to wait in milliseconds. Default: 60,000, because everything is slow on a busy machine. */
  readonly timeoutMs?: number
  /** Time between two checks in milliseconds. Default: 10. */
  readonly everyMs?: number
  /** The name of the condition for the error message. Default: `the condition`. */
  readonly what?: string
}

/**
 * Waits until a condition holds, and resolves to its value. Use this instead of a sleep. A condition holds if
 * it returns anything except `false`, `null` and `undefined`. If it throws, it does not hold yet. Rejects
 * with `TimeoutError`, whose `cause` is the last error that the condition threw.
 */
export async function eventually<T>(
  condition: () => T | Promise<T>,
  options: EventuallyOptions = {},
): Promise<Exclude<T, false | null | undefined | void>> {
  const timeoutMs = options.timeoutMs ?? 60_000
  const deadlineMs = performance.now() + timeoutMs
  for (;;) {
    let failure: unknown
    try {
      const value = await condition()
      if (value !== false && value !== null && value !== undefined) {
        return value as Exclude<T, false | null | undefined | void>
      }
    } catch (error) {
      failure = error
    }
    if (performance.now() >= deadlineMs) {
      const what = options.what ?? 'the condition'
      const error = new TimeoutError(
        failure === undefined ? what : `${what} (${messageOf(failure)})`,
        timeoutMs,
      )
      error.cause = failure
      throw error
    }
    await delay(options.everyMs ?? 10)
  }
}
