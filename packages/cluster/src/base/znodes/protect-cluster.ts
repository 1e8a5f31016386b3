import { OPEN_ACL, type ZooKeeper } from '@conclave/client'
import { sleep, UsageError } from '@conclave/core'
import { checkAccess, isOpen } from './access.ts'
import { ClusterLayout } from './layout.ts'
import { encodeProtectionMark, finishProtection, isMarkedForProtection } from './protection.ts'
import { haveChildren } from './requests.ts'
import { decodeLastRestore, restoringError } from './restoring.ts'
import { untilAnswered } from './until-answered.ts'

/** The default drain timeout of a node, and some time to record the last results. */
const MAX_WAIT_MS = 15_000
const POLL_MS = 100

/**
 * Restricts an open cluster to the identities of the client. A mark in the root first tells the nodes to finish their tasks
 * and leave. If the work is interrupted, the next call or the first node with credentials completes it.
 *
 * Resolves to `false` if the cluster was protected already. Throws `UsageError`, `RESTORING` and `NewerFormatError`.
 *
 * @internal
 */
export async function protectCluster(zk: ZooKeeper, cluster: string, signal?: AbortSignal): Promise<boolean> {
  if (zk.acl === OPEN_ACL) throw new UsageError('only a client with auth or sasl can protect a cluster')
  const layout = new ClusterLayout(cluster)
  if (!(await untilAnswered(zk, () => mark(zk, layout), signal))) return false
  const { clock } = zk.platform
  const endMs = clock.nowMs() + MAX_WAIT_MS
  const hasNodes = (): Promise<boolean> => haveChildren(zk, [layout.election, layout.workers])
  while (clock.nowMs() < endMs && (await untilAnswered(zk, hasNodes, signal))) {
    await sleep(clock, POLL_MS, signal)
  }
  await untilAnswered(zk, () => finishProtection(zk, layout), signal)
  return true
}

/** Returns whether there is work to do. */
async function mark(zk: ZooKeeper, layout: ClusterLayout): Promise<boolean> {
  const { root } = layout
  await checkAccess(zk, layout)
  const [{ acl }, { data, stat }] = await Promise.all([zk.getAcl(root), zk.getData(root)])
  if (isMarkedForProtection(data, root)) return true
  if (!acl.some(isOpen)) return false
  const { restoreId, isRestoring } = decodeLastRestore(data, root)
  if (isRestoring) throw restoringError(layout)
  await zk.setData(root, encodeProtectionMark(restoreId), { expectedVersion: stat.version })
  return true
}
