import type { ZooKeeper } from '@conclave/client'
import { silentLogger } from '@conclave/core'
import { AuditTrail } from '../base/audit/audit-trail.ts'
import { ClusterLayout } from '../base/znodes/layout.ts'
import { ignoring } from '../base/znodes/ignoring.ts'
import { isWritten, listPaths } from '../base/znodes/requests.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import { formatOf } from '../queues/model/stored-lines.ts'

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

/** Resolves to the format version that a new leader needs for the queues. Within a log, the version only rises. @internal */
export function readQueueFormat(zk: ZooKeeper, cluster: string, signal?: AbortSignal): Promise<number> {
  const { head, log } = new ClusterLayout(cluster).queues
  const read = async (path: string): Promise<number | undefined> =>
    formatOf((await zk.getData(path).catch(ignoring('NO_NODE')))?.data ?? null)
  const inLog = async (generation: string): Promise<number> => {
    const paths = await listPaths(zk, generation)
    // Look for the last record with a header. The further parts of a large commit have none.
    for (const path of paths.sort((a, b) => b.localeCompare(a, 'en', { numeric: true }))) {
      const format = await read(path)
      if (format !== undefined) return format
    }
    return 1
  }
  // Read the head after the log, because a fold moves the log into the head.
  const find = async (): Promise<number> =>
    Math.max(...(await Promise.all((await listPaths(zk, log)).map(inLog))), (await read(head)) ?? 1)
  return untilAnswered(zk, find, signal)
}
