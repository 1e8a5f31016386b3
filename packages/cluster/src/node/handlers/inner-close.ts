import { deferred, type Clock, type Timer } from '@conclave/core'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import { currentAttempts } from '../../run/thread/current-attempt.ts'

/** A handler that has not awaited its `close` has this long to end. The promise then still stands for the whole shutdown. */
const PATIENCE_MS = 1_000

/** Two handlers that both call `close` must not wait for each other. */
const closers = new WeakSet<RunningAttempt>()

/**
 * A worker waits for its handlers, so a handler that awaited `closing` would wait for itself. For such a caller, this resolves
 * when all other handlers have ended. The shutdown completes after the caller has returned.
 */
export function withoutOwnAttempt(
  closing: Promise<void>,
  running: () => readonly RunningAttempt[],
  clock: Clock,
): Promise<void> {
  const own = currentAttempts()
  const isInside = (): boolean => own.some(({ isRunning }) => isRunning)
  if (!isInside()) return closing
  for (const attempt of own) closers.add(attempt)
  const alone = deferred<void>()
  const look = (): void => {
    const left = running()
    if (isInside() && left.length > 0 && left.every(each => closers.has(each))) alone.resolve()
    else timer = clock.setTimer(PATIENCE_MS, look)
  }
  let timer: Timer = clock.setTimer(PATIENCE_MS, look)
  return Promise.race([closing, alone.promise]).finally(() => timer.cancel())
}
