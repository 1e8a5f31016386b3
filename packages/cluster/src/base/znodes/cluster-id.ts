// Each cluster removes the large values that it does not need, so two clusters must never share a folder. The znode `values` names
// that folder. The znode `identity` repeats it with a checksum, and with the birth of the root, which tells a copy from its original.

import type { TransactionOp } from '@conclave/client'
import { isRecord } from '@conclave/core'
import { CHANGED, type Damage } from './damage.ts'
import { birthOf } from './identity.ts'
import { ignoring } from './ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from './layout.ts'
import { decodeRecord, encodeRecord } from './record-format.ts'
import { type Znode, putOp, isWritten } from './requests.ts'

/** As random as a UUID. */
const ID_BYTES = 16

export interface Identity {
  /** Names the cluster's folder of large values on each host. */
  readonly id: Buffer
  /** The id of the cluster of which this one is a copy. */
  readonly originalId?: Buffer | undefined
}

/**
 * Returns the identity of a cluster whose root exists. A new cluster and a copy get one here. A node whose servers have lost their
 * data passes `ownId`, so that its cluster keeps that id.
 */
export async function settleIdentity(source: ClusterZnodes, ownId?: Uint8Array): Promise<Identity> {
  const { zk, layout } = source
  for (;;) {
    const [root, { values, record, stored }] = await Promise.all([zk.getData(layout.root), read(source)])
    const birth = birthOf(root.stat)
    if (stored?.birth === birth && values !== undefined) return stored
    const newId = (): Buffer => Buffer.from(ownId ?? zk.platform.random.bytes(ID_BYTES))
    const isCopy = stored !== undefined && stored.birth !== birth
    const identity = isCopy
      ? { id: newId(), originalId: ownId === undefined ? stored.id : stored.originalId }
      : (stored ?? { id: values === undefined ? newId() : (values.data ?? Buffer.alloc(0)) })
    if (await isWritten(zk.multi(writeOps(layout, { ...identity, birth }, { values, record }))))
      return identity
  }
}

/** Returns the id without writing anything, or `undefined` if no node has ever run. */
export async function readClusterId(source: ClusterZnodes): Promise<Buffer | undefined> {
  const { values, stored } = await read(source)
  return stored?.id ?? values?.data ?? undefined
}

/** Gives the cluster this id. Without one, writes the present id to the znode `values` again. */
export async function writeClusterId(source: ClusterZnodes, id?: Uint8Array): Promise<void> {
  const { zk, layout } = source
  const [root, znodes] = await Promise.all([zk.getData(layout.root), read(source)])
  const identity = id === undefined ? znodes.stored : { id: Buffer.from(id), birth: birthOf(root.stat) }
  if (identity !== undefined) await zk.multi(writeOps(layout, identity, znodes))
}

/** Reports a znode `values` that differs from its copy. */
export async function identityDamage(source: ClusterZnodes): Promise<Damage[]> {
  const { values, stored } = await read(source)
  if (stored === undefined || values === undefined || values.data?.equals(stored.id) === true) return []
  // The two reads may be on both sides of a write.
  if ((await source.zk.exists(source.layout.values))?.mzxid !== values.stat.mzxid) return []
  return [{ path: source.layout.values, problem: CHANGED, lost: 'nothing, because the cluster has a copy' }]
}

type StoredIdentity = Identity & { readonly birth: string }

interface Znodes {
  readonly values: Znode | undefined
  readonly record: Znode | undefined
}

/** A damaged record counts as absent. */
async function read({ zk, layout }: ClusterZnodes): Promise<Znodes & { readonly stored?: StoredIdentity }> {
  const [values, record] = await Promise.all(
    [layout.values, layout.identity].map(path => zk.getData(path).catch(ignoring('NO_NODE'))),
  )
  const value = record && decodeRecord(record.data, layout.identity)
  const { id, originalId, birth } = isRecord(value) ? value : {}
  if (typeof id !== 'string' || typeof birth !== 'string') return { values, record }
  const original = typeof originalId === 'string' ? Buffer.from(originalId, 'hex') : undefined
  return { values, record, stored: { id: Buffer.from(id, 'hex'), originalId: original, birth } }
}

function writeOps(
  layout: ClusterLayout,
  { id, originalId, birth }: StoredIdentity,
  { values, record }: Znodes,
): TransactionOp[] {
  const fields = { id: id.toString('hex'), originalId: originalId?.toString('hex'), birth }
  return [
    putOp(layout.values, id, values?.stat.version),
    putOp(layout.identity, encodeRecord(fields), record?.stat.version),
  ]
}
