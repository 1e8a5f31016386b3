import type { ZooKeeper } from '@conclave/client'
import { LOCK_BLOCK_PATH, parentPath } from '@conclave/protocol'
import { lockGraph } from '../lock-graph.ts'
import { hasStandInOwner, isStandIn } from './stand-in.ts'
import { LockCall } from './lock-call.ts'
import { ignoreMissing, isTtlLock } from './lock-znodes.ts'

/**
 * Ends the block of a restore, and releases the locks of its stand-ins. `hidden` has the znodes that this client may not search.
 *
 * @internal
 */
export async function unblockTtlLocks(
  zk: ZooKeeper,
  signal?: AbortSignal,
): Promise<{ readonly released: number; readonly hidden: readonly string[] }> {
  await zk.delete(LOCK_BLOCK_PATH, { signal }).catch(ignoreMissing)
  const { locks, hidden } = await lockGraph(zk, '/', { signal })
  let released = 0
  for (const { path, holders } of locks)
    if (isTtlLock(path) && holders.some(hasStandInOwner))
      released += await new LockCall(zk, parentPath(path), signal).drop([path], isStandIn)
  return { released, hidden }
}
