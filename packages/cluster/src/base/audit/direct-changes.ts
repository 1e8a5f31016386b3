import type { ZooKeeper } from '@conclave/client'
import { clusterNames } from '../znodes/clusters.ts'
import { ClusterLayout } from '../znodes/layout.ts'
import { AuditTrail } from './audit-trail.ts'

/**
 * Leaves an audit line for a change of znodes that passes no leader. The line goes to the cluster that contains the path, and
 * otherwise to each cluster that has a leader. Never rejects, because the change is made.
 *
 * @internal
 */
export async function auditDirectChange(
  zk: ZooKeeper,
  action: string,
  path: string,
  details?: object,
): Promise<void> {
  const layouts = (await clusterNames(zk).catch(() => [])).map(name => new ClusterLayout(name))
  const owner = layouts.find(({ root }) => path.startsWith(`${root}/`))
  const record = async (layout: ClusterLayout): Promise<void> => {
    const election = await zk.exists(layout.election).catch(() => null)
    if (layout !== owner && (election?.numChildren ?? 0) === 0) return
    const root = await zk.getAcl(layout.root).catch(() => undefined)
    if (root !== undefined)
      await new AuditTrail(zk, layout, undefined, root.acl).record(action, path, details)
  }
  await Promise.all((owner === undefined ? layouts : [owner]).map(record))
}
