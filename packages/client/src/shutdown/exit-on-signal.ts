import { codeOf, onStopSignal } from '@conclave/core'

type Close = () => Promise<void>

/** One for each client and node in this process that has `closeOnSignal`. */
const closers = new Set<Close>()
let stopListening: (() => void) | undefined

/** The codes with which a wait ends when its client or its recipe closes. */
const CLOSED_CODES: ReadonlySet<string | undefined> = new Set(['CLIENT_CLOSED', 'CLOSED', 'LEASE_ENDED'])

/**
 * When the process is asked to end, calls every registered function, and exits after the last one. Returns a function that
 * removes this one.
 *
 * @internal
 */
export function exitOnSignal(
  close: Close,
  listen: (stop: () => void) => () => void = onStopSignal,
): () => void {
  closers.add(close)
  stopListening ??= listen(closeAll)
  return () => {
    closers.delete(close)
    if (closers.size > 0) return
    stopListening?.()
    stopListening = undefined
  }
}

function closeAll(): void {
  process.off('uncaughtException', ignoreEndedWait).on('uncaughtException', ignoreEndedWait)
  void Promise.allSettled([...closers].map(close => close())).then(() => process.exit())
}

/** The shutdown rejects whatever the program awaits, such as a lock. That must not cut the shutdown short. */
function ignoreEndedWait(error: Error | undefined): void {
  const isEndedWait = CLOSED_CODES.has(codeOf(error)) || CLOSED_CODES.has(codeOf(error?.cause))
  if (isEndedWait || process.listenerCount('uncaughtException') > 1) return
  process.off('uncaughtException', ignoreEndedWait)
  process.nextTick(() => {
    throw error
  })
}
