import { ZooKeeper } from '@conclave/client'
import { orAborted } from '@conclave/core'
import { ConnectedCluster } from '../connect/connected-cluster.ts'
import type { ResolvedConnection } from '../connect/options.ts'
import { refuseOldNodes } from '../connect/refuse-old-nodes.ts'
import { checkClusterFormat } from '../base/znodes/access.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'
import type { NodeSettings } from './handlers/node-calls.ts'
import { loadAndStartNode } from './join-cluster.ts'
import { SpareLeader } from './spare-leader.ts'

/** `connectCluster` without a hub. */
export async function connectToServers<Tasks>(
  resolved: ResolvedConnection,
  lead?: boolean | NodeSettings,
  establishTimeoutMs?: number,
): Promise<ConnectedCluster<Tasks>> {
  const zk = await ZooKeeper.connect(resolved.connect, { establishTimeoutMs, ...resolved.session })
  const workers = new HandlerWorkers(resolved, loadAndStartNode)
  // Only the servers of `embedded:` have a `storeFolder`. All their processes share a machine, so each can reach this one.
  const spare =
    lead === undefined && resolved.storeFolder !== undefined
      ? new SpareLeader(zk, resolved, loadAndStartNode)
      : undefined
  const cluster = new ConnectedCluster<Tasks>(zk, resolved, workers, () => zk.close(), spare)
  try {
    await orAborted(
      Promise.all([checkClusterFormat(zk, resolved.layout), refuseOldNodes(cluster.source)]),
      resolved.signal,
    )
    if (lead !== undefined && lead !== false)
      await orAborted(workers.lead(lead === true ? {} : lead), resolved.signal)
  } catch (error) {
    await Promise.all([workers.close({}), zk.close()])
    throw error
  }
  return cluster
}
