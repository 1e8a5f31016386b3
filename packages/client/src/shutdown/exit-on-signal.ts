import { codeOf, exitCodeOf, onStopSignal } from '@conclave/core'

type Close = (signal: NodeJS.Signals) => Promise<void>

/** One for each client and node in this process that has `closeOnSignal`. */
const closers = new Set<Close>()
let stopListening: (() => void) | undefined

/** The codes with which a wait ends when its client or its recipe closes. */
const CLOSED_CODES: ReadonlySet<string | undefined> = new Set(['CLIENT_CLOSED', 'CLOSED', 'LEASE_ENDED'])

const SIGNAL_EXIT_CODES = (['SIGTERM', 'SIGINT', 'SIGHUP'] as const).map(exitCodeOf)

/**
 * When the process is asked to end, calls every registered function, and exits after the last one. Returns a function that
 * removes this one.
 *
 * @internal
 */
export function exitOnSignal(
  close: Close,
  listen: (stop: (signal?: NodeJS.Signals) => void) => () => void = onStopSignal,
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

function closeAll(signal: NodeJS.Signals = 'SIGTERM'): void {
  process.off('uncaughtException', ignoreEndedWait).on('uncaughtException', ignoreEndedWait)
  process.off('exit', reportSecondSignal).on('exit', reportSecondSignal)
  void Promise.allSettled([...closers].map(close => close(signal))).then(() => process.exit())
}

/** A framework may send the second signal by itself. `emitWarning` would be too late here, because it is asynchronous. */
function reportSecondSignal(code: number): void {
  if (closers.size === 0 || !SIGNAL_EXIT_CODES.includes(code)) return
  process.stderr.write(
    "conclave: a second signal has cut the graceful shutdown short. If nobody sent one, remove other signal handlers, such as NestJS's enableShutdownHooks\n",
  )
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
