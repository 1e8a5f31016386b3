import { NoAuthError, NoNodeError, OPEN_ACL, Permission, type Acl, type ZooKeeper } from '@conclave/client'
import { isLoopback, NewerFormatError, UsageError, type Logger } from '@conclave/core'
import { parentPath } from '@conclave/protocol'
import { NodeCache, type CachedZnode } from '@conclave/recipes'
import { ignoring } from './ignoring.ts'
import type { ClusterLayout } from './layout.ts'
import { onDataLost } from './lost-data.ts'
import { finishProtection, isMarkedForProtection, needsCredentials, protectZnodes } from './protection.ts'
import { encodeRecord } from './record-format.ts'
import { decodeLastRestore, restoringError, type LastRestore } from './restoring.ts'

/**
 * Creates the znodes that every process of a cluster needs. The client's `acl` protects the root and everything below
 * it. Throws `UsageError` if the client has no access, and if everybody has access although the client has identities.
 * Throws `NewerFormatError`.
 */
export async function ensureCluster(zk: ZooKeeper, layout: ClusterLayout): Promise<LastRestore> {
  const { root, jobs, agents } = layout
  const [acl, data] = await Promise.all([ensureRoot(zk, root), readRoot(zk, layout)])
  const lastRestore = decodeLastRestore(data, root)
  if (isMarkedForProtection(data, root)) {
    if (zk.acl === OPEN_ACL) throw needsCredentials(layout)
    await finishProtection(zk, layout)
  } else if (acl.some(isOpen) && zk.acl !== OPEN_ACL) {
    if (!(await hasProtectedSecret(zk, layout))) {
      throw new UsageError(
        `${root} was created without auth or sasl, so everybody can change it; run 'conclave protect' with these credentials, or choose another cluster name`,
      )
    }
    await protectZnodes(zk, layout)
  }
  await Promise.all([zk.ensurePath(jobs), zk.ensurePath(agents)])
  return lastRestore
}

/** Like `ensureCluster`, for a process that adds work. Also throws while a restore is unfinished. */
export async function ensureWholeCluster(zk: ZooKeeper, layout: ClusterLayout): Promise<void> {
  if ((await ensureCluster(zk, layout)).isRestoring) throw restoringError(layout)
}

/** Throws `UsageError` if the client may not read the cluster, and `RESTORING`. It creates nothing. */
export async function checkAccess(zk: ZooKeeper, layout: ClusterLayout): Promise<void> {
  const { root } = layout
  try {
    if (decodeLastRestore((await zk.getData(root)).data, root).isRestoring) throw restoringError(layout)
  } catch (error) {
    // Commands that only look can still show such a cluster.
    if (error instanceof NewerFormatError) return
    if (error instanceof NoAuthError) throw otherIdentities(root)
    if (!(error instanceof NoNodeError)) throw error
  }
}

/** Throws `NewerFormatError` if only a newer version may use the cluster. */
export async function checkClusterFormat(zk: ZooKeeper, layout: ClusterLayout): Promise<LastRestore> {
  return decodeLastRestore(await readRoot(zk, layout), layout.root)
}

async function readRoot(zk: ZooKeeper, { root }: ClusterLayout): Promise<Uint8Array | null> {
  // The operation that needs the cluster reports these errors.
  return (await zk.getData(root).catch(ignoring('NO_NODE', 'NO_AUTH')))?.data ?? null
}

/** What a node must know about the root of its cluster. */
export interface RootListener {
  /** A newer version has taken the cluster over. */
  onNewer(error: unknown): void
  /** The servers have lost the cluster, or a restore replaces it. */
  onLost(): void
  /** The cluster requires credentials that this client lacks. */
  onExcluded(error: UsageError): void
}

/** Close the result after use. */
export async function watchClusterRoot(
  zk: ZooKeeper,
  layout: ClusterLayout,
  listener: RootListener,
): Promise<Pick<NodeCache, 'close'>> {
  const { root } = layout
  const cache = new NodeCache(zk, root)
  let known: LastRestore | undefined
  const check = ({ data }: CachedZnode): void => {
    try {
      const before = known
      known = decodeLastRestore(data, root)
      if (before !== undefined && before.restoreId !== known.restoreId) listener.onLost()
      if (zk.acl === OPEN_ACL && isMarkedForProtection(data, root))
        listener.onExcluded(needsCredentials(layout))
    } catch (error) {
      listener.onNewer(error)
    }
  }
  cache.on('added', check)
  cache.on('changed', check)
  // A node that was frozen or disconnected has missed the mark. Its cache takes the forbidden root for a deleted one.
  cache.on('removed', () => {
    zk.getData(root).catch((error: unknown) => {
      if (error instanceof NoAuthError) listener.onExcluded(needsCredentials(layout))
    })
  })
  onDataLost(cache, () => listener.onLost())
  await cache.start()
  return cache
}

/** Returns the access list of the root. */
async function ensureRoot(zk: ZooKeeper, root: string): Promise<readonly Acl[]> {
  for (;;) {
    try {
      return (await zk.getAcl(root)).acl
    } catch (error) {
      if (error instanceof NoAuthError) throw otherIdentities(root)
      if (!(error instanceof NoNodeError)) throw error
    }
    // The parent is open to all, because clusters with different owners share it.
    await zk.ensurePath(parentPath(root), { acl: OPEN_ACL })
    await zk.create(root, encodeRecord({})).catch(ignoring('NODE_EXISTS', 'CONNECTION_LOSS'))
  }
}

/** Below an open root, this identifies a cluster of format version 1 that was created with `auth` or `sasl`. */
async function hasProtectedSecret(zk: ZooKeeper, { root, secret }: ClusterLayout): Promise<boolean> {
  try {
    const [{ acl }] = await Promise.all([zk.getAcl(secret), zk.getData(secret)])
    return acl.every(({ scheme }) => scheme !== 'world')
  } catch (error) {
    if (error instanceof NoNodeError) return false
    throw error instanceof NoAuthError ? otherIdentities(root) : error
  }
}

function otherIdentities(root: string): UsageError {
  return new UsageError(
    `${root} belongs to other identities; use the auth or sasl of that cluster, or choose another cluster name`,
  )
}

/** Whether everybody may do more than read. */
export function isOpen({ scheme, perms }: Acl): boolean {
  return scheme === 'world' && (perms & ~Permission.read) !== 0
}

/** Warns if strangers may be able to connect to the servers and control the cluster. */
export function warnOfExposure(zk: ZooKeeper, logger: Logger): void {
  const { host = '' } = zk.endpoint ?? {}
  if (zk.acl !== OPEN_ACL || isLoopback(host)) return
  logger.log('warn', 'everybody who can connect to the servers controls this cluster: use auth or sasl', {
    host,
  })
}
