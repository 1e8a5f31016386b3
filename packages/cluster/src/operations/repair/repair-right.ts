import { MultiError, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { ConclaveError } from '@conclave/core'
import { baseName } from '@conclave/protocol'
import { isMark, newMark, type Apply } from '../../base/znodes/deletion.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { decodeLastRestore, restoringError } from '../../base/znodes/restoring.ts'

/** The right to delete what a repair finds. It is a mark of the cluster's root, which each later repair or restore deletes. */
export interface RepairRight extends AsyncDisposable {
  /** A znode that is older, and still exists, is the one that the repair has examined. */
  readonly zxid: bigint
  /** Throws `REPAIR_FAILED` once the right has ended. */
  readonly apply: Apply
}

export function repairFailed(reason: string, what = 'the queues are'): ConclaveError {
  return new ConclaveError(`${what} not repaired: ${reason}`, { code: 'REPAIR_FAILED', retryable: true })
}

/** Throws `RESTORING`, because the records of an unfinished restore look damaged. */
export async function takeRepairRight(zk: ZooKeeper, layout: ClusterLayout): Promise<RepairRight> {
  const { root } = layout
  const [{ data, stat }, { children }] = await Promise.all([zk.getData(root), zk.getChildren(root)])
  if (decodeLastRestore(data, root).isRestoring) throw restoringError(layout)
  if (children.includes(baseName(layout.repair))) throw repairFailed('another repair is running')
  const mark = newMark(zk, root)
  const send = (guards: readonly TransactionOp[], ops: readonly TransactionOp[]): Promise<unknown> =>
    zk.multi([...guards, ...ops]).catch((error: unknown) => {
      if (!(error instanceof MultiError)) throw error
      throw error.index < guards.length ? overtaken() : error
    })
  // Each restore changes the version of the root.
  const unrestored: TransactionOp = { op: 'check', path: root, expectedVersion: stat.version }
  await send([unrestored, ...oustOps(layout, children)], [{ op: 'create', path: mark, mode: 'ephemeral' }])
  const created = await zk.exists(mark)
  if (created === null) throw overtaken()
  return {
    zxid: created.czxid,
    apply: ops => send([unrestored, { op: 'check', path: mark }], ops),
    [Symbol.asyncDispose]: () => zk.delete(mark).catch(() => {}),
  }
}

/** Returns the operations that end the rights of all earlier repairs and restores. `children` are those of the root. */
export function oustOps({ root, repair }: ClusterLayout, children: readonly string[]): TransactionOp[] {
  const paths = children.map(name => `${root}/${name}`).filter(path => isMark(path) || path === repair)
  return paths.map(path => ({ op: 'delete', path }))
}

function overtaken(): ConclaveError {
  return repairFailed('the session has expired, or a later repair or restore has begun', 'the cluster is')
}
