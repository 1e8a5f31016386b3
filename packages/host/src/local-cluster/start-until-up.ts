import { supervisorOf, type Agent } from '@conclave/cluster'
import { ConclaveError, deferred, orAborted, UsageError } from '@conclave/core'

/** If processes end this often before any copy is up, the start has failed. */
const MAX_FAILED_STARTS = 3
/** Each kill doubles the time that the next start may take. */
const MAX_KILLED_STARTS = 8

/** Starts the agent, and waits for its first copy. Rejects if the program does not work, with `UsageError` if it gave the reason. */
export async function startUntilUp(
  agent: Agent,
  signal: AbortSignal,
  onSlowStart?: (problem: string) => void,
  noun: 'node' | 'replica' = 'node',
): Promise<void> {
  const up = deferred()
  const failedStarts = new Map<number, number>()
  // The cluster may want no copy on this host. Offline, a program may fail only because it needs the servers.
  const acceptIdle = (): void => void ((agent.size === 0 || agent.isOffline) && up.resolve())
  const offs = [
    agent.on('node', ({ state }) => state === 'up' && up.resolve()),
    agent.on('unusable', ({ message }) => up.reject(new UsageError(message))),
    agent.on('exited', ({ place, error, problem, signal: killer }) => {
      if (problem === undefined) return acceptIdle()
      const times = (failedStarts.get(place) ?? 0) + 1
      failedStarts.set(place, times)
      const wasKilled = killer === 'SIGKILL'
      const limit = error !== undefined ? 1 : wasKilled ? MAX_KILLED_STARTS : MAX_FAILED_STARTS
      // The last good release gets its own tries.
      const hasFallenBack = supervisorOf(agent).snapshot().fallback !== undefined
      if (times < limit + (hasFallenBack ? MAX_FAILED_STARTS : 0))
        return wasKilled ? onSlowStart?.(problem) : undefined
      const message =
        error === undefined
          ? `the ${noun}s exit as soon as they start (${times} times in a row): see their output; the last time, ${problem}`
          : `the ${noun}s cannot be started: ${error.message}`
      up.reject(new ConclaveError(message, { code: 'NODES_DO_NOT_START', cause: error }))
    }),
  ]
  try {
    await Promise.all([agent.start(signal).then(acceptIdle), orAborted(up.promise, signal)])
  } finally {
    for (const off of offs) off()
  }
}
