import { ZooKeeper } from '@conclave/client'
import { orAborted } from '@conclave/core'
import { ConnectedCluster, type Cluster } from '../connect/cluster.ts'
import { resolveConnection, type ClusterOptions } from '../connect/options.ts'
import { checkClusterFormat } from '../znodes/access.ts'
import type { AnyTaskModule } from '../tasks/task.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'
import { loadAndStartNode } from './join-cluster.ts'

/** Connects to a cluster. The process becomes a node only with its first `queue.work`. Nothing is written until it is needed. */
export async function connectCluster<Tasks = AnyTaskModule>(
  options: ClusterOptions,
): Promise<Cluster<Tasks>> {
  const resolved = resolveConnection(options)
  const zk = await ZooKeeper.connect(resolved.connect, resolved.session)
  try {
    await orAborted(checkClusterFormat(zk, resolved.layout), options.signal)
  } catch (error) {
    await zk.close()
    throw error
  }
  return new ConnectedCluster<Tasks>(zk, resolved, new HandlerWorkers(resolved, loadAndStartNode), () =>
    zk.close(),
  )
}
