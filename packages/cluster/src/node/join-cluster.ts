import { isHubUrl } from '@conclave/client'
import { warnOfUnused } from '../connect/unused-options.ts'
import type { HubConnection } from '../hub/application/hub-connection.ts'
import type { HubService, HubServiceOptions } from '../hub/service/hub-service.ts'
import type { AnyTaskModule } from '../base/tasks/task.ts'
import type { ClusterNode } from './worker/cluster-node.ts'
import type { PoolNode } from './handlers/handler-node.ts'
import { resolveJoin, type JoinOptions, type ResolvedJoin } from './worker/options.ts'

/**
 * Makes this process a node of a cluster. It runs tasks, and also hands them out while it is the
 * leader. Resolves when the node has joined. Throws `UsageError`, `TaskModuleError`, and the client's errors if no
 * server can be reached.
 */
export async function joinCluster<Tasks = AnyTaskModule>(options: JoinOptions): Promise<ClusterNode<Tasks>> {
  const resolved = resolveJoin(options)
  warnOfUnused(options, resolved)
  return loadAndStartNode<Tasks>(resolved)
}

/** A node is half of this package. A process that only adds tasks starts faster without it. */
export async function loadAndStartNode<Tasks>(
  resolved: ResolvedJoin,
  hub?: HubConnection,
): Promise<ClusterNode<Tasks> & PoolNode> {
  if (isHubUrl(resolved.connect)) return (await import('./hub-membership.ts')).startHubNode(resolved, hub)
  const { startNode } = await import('./node.ts')
  return startNode<Tasks>(resolved)
}

/** Makes this process the leader of a cluster, for the applications of a hub. @internal */
export async function serveCluster(join: JoinOptions, options: HubServiceOptions): Promise<HubService> {
  return (await import('./serve-cluster.ts')).startService(join, options)
}
