import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { AuditTrail } from '../base/audit/audit-trail.ts'
import { ClusterLayout } from '../base/znodes/layout.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'

/**
 * Removes the announcement of a downgrade that an earlier release has stored. This release ignores it, but a 0.10.0 leader
 * would refuse features because of it.
 *
 * @internal
 */
export async function cancelDowngrade(zk: ZooKeeper, cluster: string, signal?: AbortSignal): Promise<void> {
  const layout = new ClusterLayout(cluster)
  if ((await untilAnswered(zk, () => zk.exists(layout.oldNodes), signal)) === null) return
  await untilAnswered(zk, () => zk.delete(layout.oldNodes).catch(ignoring('NO_NODE')), signal)
  await new AuditTrail(zk, layout, silentLogger).record('cluster.downgrade', cluster, { isAnnounced: false })
}
