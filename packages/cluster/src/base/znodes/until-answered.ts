import { BadVersionError, isTransient, type ZooKeeper } from '@conclave/client'
import { Backoff, orAborted, sleep, deferred, type Deferred } from '@conclave/core'

/**
 * Repeats an action until a server has answered it: after a lost reply, while no server can be reached, and if another
 * client was faster. The action must be idempotent. Rejects when the client is closed.
 */
export async function untilAnswered<T>(
  zk: ZooKeeper,
  action: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const backoff = new Backoff(zk.platform.random)
  for (;;) {
    try {
      return await orAborted(action(), signal)
    } catch (error) {
      const canRepeat = isTransient(error) || error instanceof BadVersionError
      if (!canRepeat || zk.state === 'closed') throw error
    }
    await sleep(zk.platform.clock, backoff.nextDelayMs(), signal)
  }
}

/** Waits for a watch. A closed client fires none, so its close resolves `change` too, and the next request throws. */
export async function untilWoken(
  zk: ZooKeeper,
  change: Deferred<void>,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (zk.state === 'closed') return
  const off = zk.on('state', ({ state }) => state === 'closed' && change.resolve())
  try {
    await orAborted(change.promise, signal)
  } finally {
    off()
  }
}

/** Looks again after each change of these znodes, until `look` returns a value. It leaves no watcher behind. */
export async function untilFound<T>(
  zk: ZooKeeper,
  paths: readonly string[],
  look: (watch: () => void) => Promise<T | undefined>,
  signal: AbortSignal | undefined,
): Promise<T> {
  let change = deferred()
  const watch = (): void => change.resolve()
  try {
    for (; ; change = deferred()) {
      const found = await untilAnswered(zk, () => look(watch), signal)
      if (found !== undefined) return found
      await untilWoken(zk, change, signal)
    }
  } finally {
    for (const path of paths) zk.forgetWatcher(path, watch)
  }
}
