import type { ZooKeeper } from '@conclave/client'
import type { Clock } from '@conclave/core'
import type { LockGraph } from '@conclave/recipes'
import { Locks, LocksQuery } from '../contract/locks.ts'
import { route, type Route } from '../http/route.ts'
import { findLocks } from '../znodes/find-locks.ts'
import { ttlLockRoutes } from './ttl-locks.ts'

/** Operations on locks. */
export function lockRoutes(zk: ZooKeeper, clock: Clock): readonly Route[] {
  const searches = new Map<string, Promise<LockGraph>>()
  /** A search reads many znodes, so simultaneous requests share it. */
  const search = (path: string): Promise<LockGraph> => {
    const running = searches.get(path)
    if (running !== undefined) return running
    const started = findLocks(zk, path).finally(() => searches.delete(path))
    searches.set(path, started)
    return started
  }
  return [
    route({
      method: 'GET',
      path: '/locks',
      summary: 'List the locks in use, with their holders, waiters and deadlocks',
      request: { query: LocksQuery },
      result: Locks,
      async handle({ query }) {
        const graph = await search(query.path)
        const locks = graph.locks.toSorted((a, b) => (a.path < b.path ? -1 : 1))
        return { ...graph, locks, hiddenZnodes: graph.hidden.length, atMs: clock.wallMs() }
      },
    }),
    ...ttlLockRoutes(zk),
  ]
}
