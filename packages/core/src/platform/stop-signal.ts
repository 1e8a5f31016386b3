import { constants } from 'node:os'
import { nodeClock } from './node-clock.ts'

/** How a process is asked to end: by a supervisor, by Ctrl-C, and by a terminal that closes. */
const STOP_SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const

/** One Ctrl-C can arrive twice: from the terminal, and from npm, which passes it on. Nobody presses it twice so fast. */
const ECHO_MS = 300

/** The exit code of a process that a signal has ended, as shells report it. @internal */
export function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal]
}

/**
 * Calls `stop` when the process is first asked to end. The second time, the process ends at once. The returned function
 * removes the signal handlers.
 *
 * @internal
 */
export function onStopSignal(stop: (signal: NodeJS.Signals) => void): () => void {
  let stoppedAtMs: number | undefined
  const listener = (signal: NodeJS.Signals): void => {
    const nowMs = nodeClock.nowMs()
    if (stoppedAtMs !== undefined) {
      // On Windows, Ctrl-C reaches the copies of an agent too, and then the agent asks them with SIGTERM.
      const isEcho = nowMs - stoppedAtMs <= ECHO_MS || (signal === 'SIGTERM' && process.platform === 'win32')
      if (!isEcho) process.exit(exitCodeOf(signal))
      return
    }
    stoppedAtMs = nowMs
    stop(signal)
  }
  for (const name of STOP_SIGNALS) process.on(name, listener)
  return () => {
    for (const name of STOP_SIGNALS) process.off(name, listener)
  }
}
