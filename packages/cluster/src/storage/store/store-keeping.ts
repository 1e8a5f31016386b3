import { isCount, isRecord } from '@conclave/core'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { decodeRecord, encodeRecord } from '../../base/znodes/record-format.ts'

/** The leader looks this often for a rival, and for objects that are due. */
export const LOOK_MS = 10_000
/** The time that a running cluster gets to notice its copy's claim, before the copy deletes an object. */
export const NOTICE_MS: number = 3 * LOOK_MS

/** How long a store keeps the objects that its cluster no longer needs. */
export interface StoreKeeping {
  /** Unused objects stay this long, so a snapshot of the servers up to this age restores completely. Default: a day. */
  readonly forMs: number
  /** If all unused objects together exceed this size, the oldest are deleted early. Default: 100 GiB. */
  readonly maxBytes: number
}

const DEFAULT_KEEPING: StoreKeeping = { forMs: 86_400_000, maxBytes: 100 * 2 ** 30 }

export async function readKeeping({ zk, layout }: ClusterZnodes): Promise<StoreKeeping> {
  const znode = await zk.getData(layout.storeKeeping).catch(ignoring('NO_NODE'))
  const record = znode && decodeRecord(znode.data, layout.storeKeeping)
  const { forMs, maxBytes } = isRecord(record) ? record : {}
  return isCount(forMs) && isCount(maxBytes) ? { forMs, maxBytes } : DEFAULT_KEEPING
}

export async function writeKeeping({ zk, layout }: ClusterZnodes, keeping: StoreKeeping): Promise<void> {
  await zk.ensurePath(layout.storeKeeping)
  await zk.setData(layout.storeKeeping, encodeRecord(keeping))
}
