import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { AuditTrail } from '../base/audit/audit-trail.ts'
import { ClusterLayout } from '../base/znodes/layout.ts'
import { isWritten } from '../base/znodes/requests.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'

/**
 * Tells the leaders that a node of 0.3.0 will join, or that none will. `OldNodeWatch` reads this. Resolves to whether the cluster
 * has queues.
 *
 * @internal
 */
export async function announceDowngrade(
  zk: ZooKeeper,
  cluster: string,
  { isAnnounced, signal }: { readonly isAnnounced: boolean; readonly signal?: AbortSignal },
): Promise<boolean> {
  const layout = new ClusterLayout(cluster)
  const data = JSON.stringify({ isAnnounced })
  const write = async (): Promise<void> => {
    if (!(await isWritten(zk.create(layout.oldNodes, data)))) await zk.setData(layout.oldNodes, data)
  }
  await untilAnswered(zk, write, signal)
  await new AuditTrail(zk, layout, silentLogger).record('cluster.downgrade', cluster, { isAnnounced })
  return (await untilAnswered(zk, () => zk.exists(layout.queues.root), signal)) !== null
}
