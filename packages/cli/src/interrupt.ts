import { setMaxListeners } from 'node:events'
import { nodeClock, onStopSignal } from '@conclave/core'
import { logsJson } from '@conclave/host/base/json-log'

/** Most commands end within this time after Ctrl-C, in milliseconds. */
const PATIENCE_MS = 300

const interrupted = new AbortController()
let isListening = false
let received: NodeJS.Signals | undefined

/**
 * A signal that aborts at the first Ctrl-C, or when the process is asked to end, so that the command can shut down
 * gracefully. The second Ctrl-C ends the process at once. The nodes then notice that their agent has gone, and end too.
 */
export function interruptSignal(): AbortSignal {
  if (!isListening) {
    isListening = true
    // Each request in flight of a command listens to it.
    setMaxListeners(0, interrupted.signal)
    onStopSignal(onSignal)
  }
  return interrupted.signal
}

/** Acts like the first SIGTERM, also on Windows. */
export function interrupt(): void {
  if (!interrupted.signal.aborted) onSignal('SIGTERM')
}

function onSignal(signal: NodeJS.Signals): void {
  received = signal
  // Abort first: that removes a progress bar from the screen.
  interrupted.abort()
  if (!process.stderr.isTTY || logsJson()) return
  process.stderr.write('\n')
  const tell = (): unknown => process.stderr.write('Shutting down. Press Ctrl-C again to stop at once.\n')
  nodeClock.setTimer(PATIENCE_MS, tell, { unref: true })
}

/** The signal that has ended the command, if any. A failure after that is expected. */
export function interruptedBy(): NodeJS.Signals | undefined {
  return received
}

/** Resolves when the signal aborts. */
export function aborted(signal: AbortSignal): Promise<void> {
  return new Promise(resolve => {
    if (signal.aborted) resolve()
    else signal.addEventListener('abort', () => resolve(), { once: true })
  })
}
