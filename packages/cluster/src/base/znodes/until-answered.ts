import type { ZooKeeper } from '@conclave/client'
import { orAborted, deferred, type Deferred } from '@conclave/core'
import { untilAnswered } from '@conclave/recipes'

export { untilAnswered }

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
