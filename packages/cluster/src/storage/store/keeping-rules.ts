import type { Term } from '../../base/znodes/duty.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { readStoreHold } from './store-hold.ts'
import { NOTICE_MS, readKeeping } from './store-keeping.ts'
import type { StoreLocation } from './store-setting.ts'
import type { KeepingRules } from './unused-objects.ts'

export const SIZES_IN_FLIGHT = 16
/** The assumed size of an object whose measuring fails: about one page. The failure must not block other deletions. */
const ASSUMED_BYTES = 2 ** 20

export const DELETED_EARLY =
  'unused objects are deleted early, so older snapshots of the servers may not restore whole'

/** Returns the current rules for keeping the unused objects of a place. It assumes that the place has no readers. */
export async function readRules(
  term: Term,
  store: ClusterStore,
  place: StoreLocation,
  signal: AbortSignal,
): Promise<KeepingRules> {
  const [keeping, hold] = await untilAnswered(
    term.zk,
    () => Promise.all([readKeeping(term), readStoreHold(term)]),
    signal,
  )
  return {
    maxBytes: keeping.maxBytes,
    forMs: store.deletesAtOnce ? 0 : Math.max(keeping.forMs, NOTICE_MS),
    minMs: store.deletesAtOnce ? 0 : NOTICE_MS,
    hold,
    readers: 'none',
    freeBytes: await store.freeBytesAt(place, signal),
    nowMs: store.clock.wallMs(),
  }
}

/** Resolves to 0 for a missing object. Rejects only when the signal aborts. */
export async function measure(
  store: ClusterStore,
  place: StoreLocation,
  name: string,
  signal: AbortSignal | undefined,
): Promise<number> {
  try {
    return (await store.request(REQUEST_MS, signal, limit => store.at(place).sizeOf(name, limit))) ?? 0
  } catch {
    signal?.throwIfAborted()
    return ASSUMED_BYTES
  }
}
