import type { ZooKeeper } from '@conclave/client'
import { TypedEmitter } from '@conclave/core'
import { TreeCache, type CachedZnode, type CacheEvents } from '@conclave/recipes'
import { scheduleDamage } from '../repair/damaged-records.ts'
import type { Damage } from '../../base/znodes/damage.ts'
import { WORKERS_SERVICE, type ClusterLayout } from '../../base/znodes/layout.ts'

/** Follows the znodes that `statusOf` reads. One watch on the whole cluster would also report each commit of the queues. */
export class StatusCache {
  readonly #caches = new Map<string, TreeCache>()
  readonly #events = new TypedEmitter<CacheEvents>()
  /** By path. */
  readonly #damagedSchedules = new Map<string, readonly Damage[]>()

  constructor(zk: ZooKeeper, layout: ClusterLayout) {
    const { election, agents, jobs, schedules, partitions, roster, leaderToken, fleet, plan } = layout
    const folders = [election, `${layout.root}/${WORKERS_SERVICE}`, agents, jobs, schedules]
    const records = [partitions, roster, leaderToken, fleet, plan, layout.unreachable, layout.damage]
    for (const path of [...folders, ...records]) {
      const cache = new TreeCache(zk, path, { maxDepth: 1 })
      this.#caches.set(path, cache)
      for (const name of ['added', 'changed', 'removed'] as const)
        cache.on(name, znode => {
          // A schedule emits an event only if it is or was damaged. Each run changes its znode, but a status
          // shows only damaged schedules.
          const isSchedule = path === schedules && znode.path !== path
          if (!isSchedule || this.#noteDamage(name, znode)) this.#events.emit(name, znode)
        })
    }
  }

  /** Returns whether the schedule is damaged, or was. */
  #noteDamage(change: keyof CacheEvents, { path, data }: CachedZnode): boolean {
    const damage = change === 'removed' ? [] : scheduleDamage(path, data)
    if (damage.length === 0) return this.#damagedSchedules.delete(path)
    this.#damagedSchedules.set(path, damage)
    return true
  }

  scheduleDamage(): readonly Damage[] {
    return [...this.#damagedSchedules.values()].flat()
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
    this.#events.on(name, listener)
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
