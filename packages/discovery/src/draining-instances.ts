// A closing connection removes its instances from the registry at once, but its running tasks may still need them.
// So the providers of that connection fall back on those instances until the tasks have finished.

import { shutdownOf, type ZooKeeper } from '@conclave/client'
import type { ServiceInstance } from './service-instance.ts'

export interface ListedInstance {
  readonly servicePath: string
  readonly instance: ServiceInstance
}

const byShutdown = new WeakMap<object, readonly ListedInstance[]>()

export function keepForRunningTasks(zk: ZooKeeper, listed: ListedInstance): void {
  const shutdown = shutdownOf(zk)
  byShutdown.set(shutdown, [...(byShutdown.get(shutdown) ?? []), listed])
}

export function drainingInstances(zk: ZooKeeper, path: string): readonly ServiceInstance[] {
  const shutdown = shutdownOf(zk)
  if (shutdown.runningTasks === undefined) return []
  const kept = byShutdown.get(shutdown) ?? []
  return kept.filter(({ servicePath }) => servicePath === path).map(({ instance }) => instance)
}
