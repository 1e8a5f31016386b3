// No backup knows the locks that were taken after it, and their holders may still be at work. So a restore on other servers writes the
// znode `LOCK_BLOCK_PATH`. Every lock then counts as taken at that moment, for the time to live that an acquisition asks for.

import { NodeExistsError, READ_ACL, type ZooKeeper } from '@conclave/client'
import { uuid } from '@conclave/core'
import { childPath, LOCK_BLOCK_PATH, type Stat } from '@conclave/protocol'

/** The age of a block when each client last asked. The znode stays until an operator deletes it, so this saves later acquisitions a write. */
const KNOWN_AGES = new WeakMap<ZooKeeper, { readonly sinceMs: number; readonly ageMs: number }>()

/** Begins the block, or begins it again. @internal */
export async function blockTtlLocks(zk: ZooKeeper, signal?: AbortSignal): Promise<void> {
  try {
    await zk.create(LOCK_BLOCK_PATH, null, { acl: [...zk.acl, ...READ_ACL], signal })
  } catch (error) {
    if (!(error instanceof NodeExistsError)) throw error
    await zk.setData(LOCK_BLOCK_PATH, null, { signal })
  }
}

/** Resolves to the time of the restore by the clock of the servers, or to `undefined` without a block. @internal */
export async function ttlLocksBlockedSince(zk: ZooKeeper): Promise<number | undefined> {
  return (await zk.exists(LOCK_BLOCK_PATH))?.mtime
}

/**
 * Resolves to the time since the restore by the clock of the servers, which it reads by a write below `folder`. An age of at least
 * `enoughMs` may be understated.
 *
 * @internal
 */
export async function ageOfBlock(
  zk: ZooKeeper,
  sinceMs: number,
  { folder, enoughMs }: { readonly folder: string; readonly enoughMs: number },
): Promise<number> {
  const known = KNOWN_AGES.get(zk)
  if (known?.sinceMs === sinceMs && known.ageMs >= enoughMs) return known.ageMs
  const ageMs = (await readClock(zk, folder)) - sinceMs
  KNOWN_AGES.set(zk, { sinceMs, ageMs })
  return ageMs
}

async function readClock(zk: ZooKeeper, folder: string): Promise<number> {
  const path = childPath(folder, `clock-${uuid(zk.platform.random)}`)
  await zk.ensurePath(folder)
  const [, written] = await zk.multi([
    { op: 'create', path },
    { op: 'setData', path, data: null },
    { op: 'delete', path },
  ])
  return (written as { readonly stat: Stat }).stat.mtime
}
