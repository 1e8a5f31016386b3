import type { CachedZnode, NodeCache } from '@conclave/recipes'

/**
 * Calls `onLost` when a permanent znode has gone, or has been created anew.
 * A client learns of an empty server only while that server's zxid is behind its own, so its state does not tell.
 * Call this before the cache starts.
 */
export function onDataLost(cache: NodeCache, onLost: () => void): void {
  let known: string | undefined
  const see = (znode: CachedZnode | undefined): void => {
    const before = known
    known = znode && `${znode.stat.czxid} ${znode.stat.ctime}`
    if (before !== undefined && before !== known) onLost()
  }
  cache.on('added', see)
  cache.on('changed', see)
  cache.on('removed', () => see(undefined))
}
