import { AbortedError } from '@conclave/client'
import { Cancellation, type Clock } from '@conclave/core'
import { limitedByListener, type WaitOptions } from '@conclave/recipes'

export interface CallLimits extends WaitOptions {
  readonly task: string
  /** Like `signal`, but far cheaper. */
  readonly cancellation?: Cancellation | undefined
}

/** `call` must reject at once when its cancellation aborts. `isSent` says whether the outcome is unknown then. */
export function limitCall<T>(
  clock: Clock,
  { task, signal, timeoutMs, cancellation }: CallLimits,
  call: (ending: Cancellation) => Promise<T>,
  isSent: () => boolean,
): Promise<T> {
  return limitedByListener(clock, `the call of '${task}'`, { signal, timeoutMs }, onGiveUp => {
    const ending = new Cancellation(cancellation)
    onGiveUp(reason => ending.abort(reason))
    return call(ending).catch((error: unknown) => {
      throw ending.isAborted && isSent() ? new AbortedError({ outcome: 'unknown', cause: error }) : error
    })
  })
}
