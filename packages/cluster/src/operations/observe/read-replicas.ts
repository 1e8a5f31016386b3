import type { ZooKeeper } from '@conclave/client'
import { clusterNames } from '../../base/znodes/clusters.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { readAgents } from '../../fleet/control/fleet-view.ts'
import { ReplicaDirectory } from './replica-directory.ts'

/** Reads the replicas of all readable clusters, because locks and services belong to no cluster. @internal */
export async function readReplicas(zk: ZooKeeper, signal?: AbortSignal): Promise<ReplicaDirectory> {
  const names = (await clusterNames(zk).catch(ignoring('NO_AUTH'))) ?? []
  const agents = await Promise.all(
    names.map(name => readAgents({ zk, layout: new ClusterLayout(name) }, signal).catch(ignoring('NO_AUTH'))),
  )
  return new ReplicaDirectory({ agents: agents.flatMap(each => each ?? []), workers: [] })
}
