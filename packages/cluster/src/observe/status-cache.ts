import type { ZooKeeper } from '@conclave/client'
import { TreeCache, type CachedZnode, type CacheEvents } from '@conclave/recipes'
import { WORKERS_SERVICE, type ClusterLayout } from '../znodes/layout.ts'

/** Follows the znodes that `statusOf` reads. One watch on the whole cluster would also report each commit of the queues. */
export class StatusCache {
  readonly #caches = new Map<string, TreeCache>()

  constructor(zk: ZooKeeper, layout: ClusterLayout) {
    const { election, agents, jobs, schedules, partitions, roster, leaderToken, fleet, plan } = layout
    const folders = [election, `${layout.root}/${WORKERS_SERVICE}`, agents, jobs, schedules]
    const records = [partitions, roster, leaderToken, fleet, plan, layout.unreachable, layout.damage]
    for (const path of [...folders, ...records])
      this.#caches.set(path, new TreeCache(zk, path, { maxDepth: 1 }))
  }

  get(path: string): CachedZnode | undefined {
    return (this.#caches.get(path) ?? this.#caches.get(path.slice(0, path.lastIndexOf('/'))))!.current.get(
      path,
    )
  }

  childrenOf(folder: string): ReadonlySet<string> {
    return this.#caches.get(folder)!.childrenOf(folder)
  }

  on(name: keyof CacheEvents, listener: (znode: CachedZnode) => void): void {
    for (const cache of this.#caches.values()) cache.on(name, listener)
  }

  async start(): Promise<void> {
    try {
      await Promise.all(Array.from(this.#caches.values(), cache => cache.start()))
    } catch (error) {
      await this.close()
      throw error
    }
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#caches.values(), cache => cache.close()))
  }
}
