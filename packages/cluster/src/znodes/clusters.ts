import type { ZooKeeper } from '@conclave/client'
import { checkAccess, checkClusterFormat } from './access.ts'
import { CLUSTERS_PATH, ClusterLayout } from './layout.ts'

/** Returns the names of all clusters on these servers, sorted. */
export async function clusterNames(zk: ZooKeeper): Promise<string[]> {
  if ((await zk.exists(CLUSTERS_PATH)) === null) return []
  return [...(await zk.getChildren(CLUSTERS_PATH)).children].sort()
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
  for (const path of [agents, election, workers]) {
    const stat = await zk.exists(path)
    if (stat !== null && stat.numChildren > 0) return true
  }
  return false
}

/** Deletes a cluster with all its jobs. Call this only after its members have left. Throws `NewerFormatError`. */
export async function removeCluster(zk: ZooKeeper, cluster: string): Promise<void> {
  const layout = new ClusterLayout(cluster)
  await checkClusterFormat(zk, layout)
  await zk.deleteRecursive(layout.root)
}
