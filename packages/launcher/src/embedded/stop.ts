import { rmSync } from 'node:fs'
import {
  codeOf,
  ConclaveError,
  isStillRunning,
  nodeClock,
  placeOfOwner,
  processGroups,
  sleep,
} from '@conclave/core'
import { askServer } from './ask.ts'
import type { FoundServer } from './find.ts'
import { serverFile } from './folder.ts'

/** A server only has to finish its writes and close its files. If that takes longer, the server is stuck. */
const END_TIMEOUT_MS = 30_000

/** How often to check whether the process has ended, in milliseconds. */
const POLL_MS = 10

/** If the identity of the process is uncertain, the process must answer within this time. */
const ANSWER_TIMEOUT_MS = 5_000

/**
 * Shuts a server down. Resolves when its process has ended. Never kills the process: if it does not end, the error says
 * what to do. After an abort, rejects with the signal's reason, but the server still shuts down.
 *
 * @internal
 */
export async function stopServer(
  server: FoundServer,
  signal?: AbortSignal,
  timeoutMs: number = END_TIMEOUT_MS,
): Promise<void> {
  const { identity, folder } = server
  const { pid } = identity
  if (!(await sendSignal(server, 'SIGTERM'))) return
  // Windows kills the server, which leaves its address. `embedded:` would take that for a crash, and open the same port again.
  if (!processGroups().hasSignals && folder !== undefined) rmSync(serverFile(folder, 'json'), { force: true })
  const deadlineMs = nodeClock.nowMs() + timeoutMs
  while (isStillRunning(identity)) {
    if (nodeClock.nowMs() > deadlineMs) {
      throw notStopped(
        `the server, process ${pid}, has not ended within ${timeoutMs / 1000} s: if it hangs, 'kill -9 ${pid}' ends it, and nothing that it acknowledged is lost`,
      )
    }
    await sleep(nodeClock, POLL_MS, signal)
  }
}

/**
 * Sends a signal to a server. Returns `false` if its process has just ended. Throws if another process may have its pid
 * now, or if the process belongs to another user.
 */
export async function sendSignal(server: FoundServer, name: 'SIGTERM' | 'SIGKILL'): Promise<boolean> {
  const { pid } = server.identity
  checkStoppable(server)
  if (!(await isCertain(server))) {
    throw notStopped(`it cannot be told whether process ${pid} still is the server: end it yourself if it is`)
  }
  // The caller may have waited for a long time since it found the server.
  if (!isStillRunning(server.identity)) return false
  try {
    return process.kill(pid, name)
  } catch (error) {
    if (codeOf(error) === 'ESRCH') return false
    throw notStopped(`the server, process ${pid}, is another user's: stop it as that user`, error)
  }
}

/** Throws if the server's pid means another process here. @internal */
export function checkStoppable({ remote }: FoundServer): void {
  if (remote !== undefined) throw notStopped(`the server runs ${placeOfOwner(remote)}: stop it there`)
}

/**
 * Whether this is the process that was found, and not another one with the same pid. Either the system says so, or the
 * process answers like a server.
 */
async function isCertain({ identity, address }: FoundServer): Promise<boolean> {
  if (identity.incarnation !== undefined) return true
  if (address === undefined) return false
  return (await askServer(address, 'srvr', ANSWER_TIMEOUT_MS).catch(() => '')) !== ''
}

function notStopped(message: string, cause?: unknown): ConclaveError {
  return new ConclaveError(message, { code: 'SERVER_NOT_STOPPED', cause })
}
