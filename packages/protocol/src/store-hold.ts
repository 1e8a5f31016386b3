// A snapshot of the servers has the znodes of a cluster, but not the objects in its store. So whoever takes one holds the store: the
// leader then keeps the objects that the snapshot may name.

import { isCount, isRecord, parseJson } from '@conclave/core'

/** The name of the hold's znode in the root of a cluster. The leader of a cluster with a store creates it. @internal */
export const STORE_HOLD_NAME = 'store-hold'

/** @internal */
export const DEFAULT_STORE_HOLD_MS: number = 7 * 24 * 60 * 60 * 1_000

/** Returns when the hold ends, by the clock of the servers. It is 0 for an empty or unreadable record. @internal */
export function decodeStoreHold(data: Uint8Array | null): number {
  const value = parseJson(data)
  return isRecord(value) && isCount(value['untilMs']) ? value['untilMs'] : 0
}

/** A hold never ends an earlier one, because another snapshot may need that. @internal */
export function extendStoreHold(data: Uint8Array | null, untilMs: number): Buffer {
  return Buffer.from(JSON.stringify({ untilMs: Math.max(decodeStoreHold(data), Math.ceil(untilMs)) }))
}
