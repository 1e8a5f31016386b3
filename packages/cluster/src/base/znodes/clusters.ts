import type { ZooKeeper } from '@conclave/client'
import { baseName } from '@conclave/protocol'
import { checkAccess, checkClusterFormat } from './access.ts'
import { CLUSTERS_PATH, ClusterLayout } from './layout.ts'
import { listPaths, haveChildren } from './requests.ts'

/** Returns the names of all clusters on these servers, sorted. */
export async function clusterNames(zk: ZooKeeper): Promise<string[]> {
  return (await listPaths(zk, CLUSTERS_PATH)).map(baseName).sort()
}

/** Throws `UsageError` if the cluster belongs to other identities. @internal */
export function checkClusterAccess(zk: ZooKeeper, cluster: string): Promise<void> {
  return checkAccess(zk, new ClusterLayout(cluster))
}

/**
 * Whether a cluster has members: agents, workers or candidates. A process that was killed remains a member until its
 * session expires.
 *
 * @internal
 */
export async function hasMembers(zk: ZooKeeper, cluster: string): Promise<boolean> {
  const { agents, election, workers } = new ClusterLayout(cluster)
  return haveChildren(zk, [agents, election, workers])
}

/** Deletes a cluster with all its jobs. Call this only after its members have left. Throws `NewerFormatError`. */
export async function removeCluster(zk: ZooKeeper, cluster: string): Promise<void> {
  const layout = new ClusterLayout(cluster)
  await checkClusterFormat(zk, layout)
  await zk.deleteRecursive(layout.root)
}
