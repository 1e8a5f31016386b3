// Release 0.3.0 knows no counter. Its producers take their ids from the version of the znode `producers`, and its leaders take the
// ids of children from the ledger's next ticket. A restore turns both back, so it must move them forward again.

import { Permission, type TransactionOp, type ZooKeeper } from '@conclave/client'
import { Candidates } from '../../base/members/candidates.ts'
import { LedgerWriter, type StoreTerm } from '../../queues/leader/records/ledger-writer.ts'
import { foldLedger } from '../../queues/ledger/fold.ts'
import { CorruptQueueError } from '../../queues/model/errors.ts'
import { decodeLeaderAddress } from '../../queues/model/leader-address.ts'
import { CAPACITY } from '../../queues/model/limits.ts'
import { numberAt } from '../../base/znodes/counter.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import type { Ticket } from '../../base/tasks/task-id.ts'
import type { Moment, StoredMoment } from './backup-records.ts'

/** Only a write raises a version, by one. One transaction has at most this many bytes of such writes. */
const RAISE_BYTES = 512 * 1024
const OP_BYTES = 128
/** How many producers may have begun between a backup and the loss of its servers. */
const LATER_PRODUCERS = 10_000
/** Bounds the time of a restore if nothing shows that programs of 0.3.0 have used the cluster. */
const MAX_PRECAUTION = 2 ** 18

type OldIds = Pick<Moment, 'producers' | 'hasOldNodes'>

export async function readOldIds(zk: ZooKeeper, layout: ClusterLayout): Promise<OldIds> {
  const [producers, keeper, hasOldNode] = await Promise.all([
    zk.exists(layout.queues.producers),
    zk.getData(layout.queues.keeper).catch(ignoring('NO_NODE')),
    new Candidates(zk, layout).hasOldNode(),
  ])
  const hadOldLeader = decodeLeaderAddress(keeper)?.queueFormat === 1
  return { producers: producers?.version ?? 0, hasOldNodes: hasOldNode || hadOldLeader }
}

/** Estimates the fields that a backup of 0.4.0 lacks. */
export function oldIdsIn(stored: StoredMoment): OldIds {
  return {
    // Each write has a zxid of its own, so no version is above the last zxid.
    producers: stored.producers ?? Math.min(Number(stored.lockToken ?? 0), MAX_PRECAUTION),
    // Only 0.3.0 leaves the counter unused.
    hasOldNodes: stored.hasOldNodes ?? stored.nextNumber < numberAt(0),
  }
}

/** Returns the version that `producers` needs after a restore. `present` is its version before. */
export function producersAfter({ producers, hasOldNodes }: OldIds, present: number): number {
  if (hasOldNodes) return Math.max(present, producers + LATER_PRODUCERS)
  return Math.min(Math.max(present, producers), MAX_PRECAUTION)
}

/**
 * Begins to create `producers` with this version, and returns the operations that finish it. No producer can register before the
 * version is reached: either one transaction does it all, or the znode takes no children meanwhile.
 */
export async function prepareProducers(
  { zk, layout }: ClusterZnodes,
  version: number,
  fence: TransactionOp,
): Promise<TransactionOp[]> {
  const path = layout.queues.producers
  const perWrite = Math.floor(RAISE_BYTES / (OP_BYTES + Buffer.byteLength(path)))
  const raises = (length: number): TransactionOp[] =>
    Array.from({ length }, () => ({ op: 'setData', path, data: null }))
  if (version <= perWrite) return [{ op: 'create', path }, ...raises(version)]
  const stat = await zk.exists(path)
  const acl = zk.acl.map(entry => ({ ...entry, perms: entry.perms & ~Permission.create }))
  if (stat === null) await zk.multi([fence, { op: 'create', path, acl }])
  for (let left = version - (stat?.version ?? 0); left > 0; left -= perWrite)
    await zk.multi([fence, ...raises(Math.min(left, perWrite))])
  await zk.setAcl(path, zk.acl)
  return []
}

/** Folds the restored queues with a higher next ticket. Damaged queues stay as they are, for `conclave repair`. */
export async function raiseTickets(term: StoreTerm, floor: number): Promise<void> {
  const store = new LedgerWriter(term)
  try {
    const { ledger, position } = await store.load()
    ledger.nextTicket = Math.max(ledger.nextTicket, floor) as Ticket
    const fold = foldLedger(ledger, position.generation + 1, CAPACITY)
    await store.writeFold(fold)
    await store.removeReplaced(fold)
  } catch (error) {
    if (!(error instanceof CorruptQueueError)) throw error
  }
}
