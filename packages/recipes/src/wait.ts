import { AbortedError, sheddable, type ZooKeeper } from '@conclave/client'
import {
  checkOptions,
  ConclaveError,
  orAborted,
  TimeoutError,
  type Clock,
  type OptionNames,
  type Outcome,
} from '@conclave/core'

/** Limits a wait. */
export interface WaitOptions {
  /** Ends the wait with an `AbortedError`. */
  readonly signal?: AbortSignal | undefined
  /** Ends the wait with a `TimeoutError` after this time. Default: no limit. */
  readonly timeoutMs?: number | undefined
}

export const WAIT_OPTIONS: OptionNames<WaitOptions> = { signal: true, timeoutMs: true }
export const SIGNAL_ONLY = { signal: true } as const

/** Picks the limits from further options. @internal */
export function limitsOf({ signal, timeoutMs }: WaitOptions): WaitOptions {
  return { signal, timeoutMs }
}

/**
 * Runs `wait` with a signal that aborts when the caller aborts or the time is over. If `wait` then rejects, the caller gets
 * the reason, with the outcome of the interrupted request. `what` names the wait in errors.
 *
 * @internal
 */
export function limited<T>(
  clock: Clock,
  what: string,
  options: WaitOptions,
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return limitedByListener(clock, what, options, onGiveUp => wait(signalOf(onGiveUp)))
}

/** Takes the one listener for the end of a wait, and calls it at once if the caller has already given up. */
export type OnGiveUp = (listener: (reason: Error) => void) => void

export function signalOf(onGiveUp: OnGiveUp): AbortSignal {
  const controller = new AbortController()
  onGiveUp(reason => controller.abort(reason))
  return controller.signal
}

/** Like `limited`, but without an `AbortSignal`, which costs more than the rest of a batched call. @internal */
export async function limitedByListener<T>(
  clock: Clock,
  what: string,
  options: WaitOptions,
  wait: (onGiveUp: OnGiveUp) => Promise<T>,
): Promise<T> {
  checkOptions(what, options, WAIT_OPTIONS)
  const { signal, timeoutMs } = options
  let listener: ((reason: Error) => void) | undefined
  let errorOf: ((outcome: Outcome) => Error) | undefined
  const end = (errorOfEnd: (outcome: Outcome) => Error): void => {
    errorOf ??= errorOfEnd
    listener?.(errorOf('not-applied'))
  }
  const onAbort = (): void =>
    end(outcome => new AbortedError({ operation: what, outcome, cause: signal?.reason as unknown }))
  if (signal?.aborted === true) onAbort()
  signal?.addEventListener('abort', onAbort, { once: true })
  const timer =
    timeoutMs === undefined
      ? undefined
      : clock.setTimer(timeoutMs, () => end(outcome => new TimeoutError(what, timeoutMs, outcome)))
  try {
    return await wait(given => {
      listener = given
      if (errorOf !== undefined) given(errorOf('not-applied'))
    })
  } catch (error) {
    throw errorOf?.(error instanceof ConclaveError ? error.outcome : 'not-applied') ?? error
  } finally {
    timer?.cancel()
    signal?.removeEventListener('abort', onAbort)
  }
}

/** Like `limited`, for a call that the client may shed. @internal */
export function limitedCall<T>(
  zk: Pick<ZooKeeper, 'platform'>,
  what: string,
  options: WaitOptions,
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return sheddable(zk, { what, signal: options?.signal }, signal =>
    limited(zk.platform.clock, what, withSignal(options, signal), wait),
  )
}

/** Returns the options themselves if they have this signal, so that invalid options still reach their check. @internal */
export function withSignal<Options extends Pick<WaitOptions, 'signal'>>(
  options: Options,
  signal: AbortSignal | undefined,
): Options {
  return signal === options?.signal ? options : { ...options, signal }
}

/**
 * Waits for a write that goes on when the caller gives up. `isSent` says whether its outcome is unknown then.
 *
 * @internal
 */
export async function orGivenUp<T>(
  write: Promise<T>,
  signal: AbortSignal,
  isSent: () => boolean = () => true,
): Promise<T> {
  try {
    return await orAborted(write, signal)
  } catch (error) {
    throw signal.aborted && isSent() ? new AbortedError({ outcome: 'unknown', cause: error }) : error
  }
}
