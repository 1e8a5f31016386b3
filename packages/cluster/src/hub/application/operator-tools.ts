// A hub runs these tools for its clients, because they need the store, the links between nodes, or the right to write. The checks
// read every stored format, which applications need not load.

import { hubOf, type ZooKeeper } from '@conclave/client'
import type { Finding } from '../../operations/repair/find-damage.ts'
import type { DamageOptions } from '../../operations/repair/store-check.ts'
import {
  findSingleCopies as findOwnSingleCopies,
  type SingleCopies,
} from '../../storage/values/single-copies.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { storeStop } from '../../fleet/control/stop-program.ts'
import { HubRequests, ONCE } from './hub-requests.ts'

/** Returns the damaged records and objects of a cluster. @internal */
export async function findDamage(
  zk: ZooKeeper,
  cluster: string,
  signal?: AbortSignal,
  options?: DamageOptions,
): Promise<Finding[]> {
  if (hubOf(zk) === undefined)
    return (await import('../../operations/repair/find-damage.ts')).findDamage(zk, cluster, signal, options)
  return new HubRequests(zk, cluster).ask('findDamage', [options?.maxReads], {
    signal,
    onItem: options?.onUnchecked,
  })
}

/** Sets the damaged records of a cluster aside, and returns them. @internal */
export async function repairCluster(
  zk: ZooKeeper,
  cluster: string,
  signal?: AbortSignal,
  options?: DamageOptions,
): Promise<Finding[]> {
  if (hubOf(zk) === undefined)
    return (await import('../../operations/repair/repair-cluster.ts')).repairCluster(
      zk,
      cluster,
      signal,
      options,
    )
  return new HubRequests(zk, cluster).ask('repair', [options?.maxReads], {
    ...ONCE,
    signal,
    onItem: options?.onUnchecked,
  })
}

/** Counts the large values that only one host has. @internal */
export function findSingleCopies(
  zk: ZooKeeper,
  cluster: string,
): Promise<readonly SingleCopies[] | undefined> {
  if (hubOf(zk) === undefined) return findOwnSingleCopies(zk, cluster)
  return new HubRequests(zk, cluster).ask('findSingleCopies', [])
}

/** Stops a named program on all hosts, or lets it run again. It does not wait for the agents. @internal */
export function setProgramStopped(
  zk: ZooKeeper,
  cluster: string,
  name: string,
  isStopped: boolean,
): Promise<void> {
  if (hubOf(zk) === undefined) return storeStop({ zk, layout: new ClusterLayout(cluster) }, name, isStopped)
  return new HubRequests(zk, cluster).ask('program.setStopped', [name, isStopped])
}
