import { orAborted, type Clock } from '@conclave/core'
import { limited, type WaitOptions } from '@conclave/recipes'

/** Like `limited`, but it also gives up on work that ignores its signal. */
export function within<T>(
  clock: Clock,
  what: string,
  limits: WaitOptions,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return limited(clock, what, limits, signal => orAborted(work(signal), signal))
}
