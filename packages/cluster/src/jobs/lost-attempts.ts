import type { ZooKeeper } from '@conclave/client'
import type { Stat } from '@conclave/protocol'
import type { ClusterLayout } from '../base/znodes/layout.ts'

/**
 * Whether a page of failed attempts is gone from a submitted job. Nothing lists these pages, but the servers count the children
 * that a znode has lost. Conclave deletes only one child of such a job: the submitter, if it has written several transactions.
 */
export async function hasLostAttempts(
  { zk, layout }: { readonly zk: Pick<ZooKeeper, 'exists'>; readonly layout: ClusterLayout },
  jobId: string,
  { cversion, numChildren, czxid, version }: Stat,
): Promise<boolean> {
  // `cversion` counts creates and deletes.
  const deleted = (cversion - numChildren) / 2
  if (deleted !== 1) return deleted > 1
  // The delete of the submitter comes with a change of the record.
  if (version === 0) return true
  const [inputs, first] = await Promise.all([
    zk.exists(layout.inputs(jobId)),
    zk.exists(layout.inputSegment(jobId, 0)),
  ])
  const hadSubmitter = inputs?.czxid === czxid && first?.czxid !== czxid
  return !hadSubmitter
}
