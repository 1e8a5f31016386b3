import { listShared, NoNodeError, type Acl, type ZooKeeper } from '@conclave/client'
import { codeOf, deferred, messageOf, orAborted, UsageError } from '@conclave/core'
import { childPath } from '@conclave/protocol'

export interface RenumberOptions {
  /** The `czxid` of a child that has got a spent number. A newer parent has fresh numbers. */
  readonly spentZxid: bigint
  /** Whether to give up while other contenders are in the queue. */
  readonly leavesIfOccupied: boolean
  readonly signal: AbortSignal
}

/**
 * Lets the sequence numbers of a queue begin at 0 again. Only a new parent does this, so it waits until the queue is empty,
 * and then replaces the parent by a znode with the same data and access list.
 */
export async function renumber(
  zk: ZooKeeper,
  path: string,
  { spentZxid, leavesIfOccupied, signal }: RenumberOptions,
): Promise<'renumbered' | 'occupied'> {
  for (;;) {
    const { children, stat } = await listShared(zk, path, { signal })
    if (stat.czxid > spentZxid) return 'renumbered'
    const [child] = children
    if (child === undefined) await replace(zk, path)
    else if (leavesIfOccupied) return 'occupied'
    else await untilGone(zk, path, child, signal)
  }
}

async function replace(zk: ZooKeeper, path: string): Promise<void> {
  try {
    const [{ data, stat }, { acl }] = await Promise.all([zk.getData(path), zk.getAcl(path)])
    if (acl.some(isMasked)) throw stuck(path, 'this client may not read its whole access list')
    await zk.multi([
      { op: 'delete', path, expectedVersion: stat.version },
      { op: 'create', path, data, acl },
    ])
  } catch (error) {
    if (codeOf(error) === 'NO_AUTH') throw stuck(path, messageOf(error))
    // Another contender was faster.
    if (codeOf(error) !== 'NOT_EMPTY' && codeOf(error) !== 'BAD_VERSION') throw error
  }
}

/** Servers hide the digests from a client without the permission `admin`. */
function isMasked({ scheme, id }: Acl): boolean {
  return scheme === 'digest' && id.endsWith(':x')
}

async function untilGone(zk: ZooKeeper, parent: string, name: string, signal: AbortSignal): Promise<void> {
  const path = childPath(parent, name)
  const gone = deferred()
  const wake = (): void => gone.resolve()
  try {
    const { stat } = await zk.getChildren(path, { watch: wake, signal })
    if (stat.ephemeralOwner === 0n) throw stuck(parent, `it has the persistent child ${name}`)
    await orAborted(gone.promise, signal)
  } catch (error) {
    if (!(error instanceof NoNodeError)) throw error
  } finally {
    zk.forgetWatcher(path, wake)
  }
}

function stuck(path: string, why: string): UsageError {
  return new UsageError(
    `${path} has no sequence numbers left, and cannot be replaced: ${why}. Delete this znode`,
  )
}
