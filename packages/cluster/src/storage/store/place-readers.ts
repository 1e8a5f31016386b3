// A "reader" is a cluster that still needs the objects of an earlier place. It leaves a note with the time there. While
// the note is fresh, the owner of that place deletes nothing.

import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { HISTORY } from './object-names.ts'
import type { ObjectStore } from './object-store.ts'
import type { StoreLocation, StoreSetting } from './store-setting.ts'

const READER = `${HISTORY}/reader-`
export const RENEW_READER_MS = 60_000
export const ACTIVE_READER_MS: number = 10 * RENEW_READER_MS
/** A note that is not renewed expires after this time, because somebody may have deleted the reader's cluster. */
export const STALLED_READER_MS: number = 7 * 86_400_000

export type Readers = 'none' | 'active' | 'stalled'

export function beginReading(
  store: ClusterStore,
  setting: StoreSetting,
  signal: AbortSignal | undefined,
): Promise<void> {
  const time = Buffer.from(String(Math.floor(store.clock.wallMs())))
  return inEarlierPlaces(store, setting, signal, (place, name, limit) => place.put(name, time, limit))
}

export function endReading(store: ClusterStore, setting: StoreSetting, signal: AbortSignal): Promise<void> {
  return inEarlierPlaces(store, setting, signal, (place, name, limit) => place.delete([name], limit))
}

/** `names` are the objects in the place's folder `HISTORY`. Throws the errors of the store. */
export async function readersOf(
  store: ClusterStore,
  place: StoreLocation,
  names: readonly string[],
  signal: AbortSignal,
): Promise<Readers> {
  let ageMs = Infinity
  for (const name of names.filter(each => each.startsWith(READER))) {
    const time = await store.request(REQUEST_MS, signal, limit => store.at(place).get(name, limit))
    if (time !== undefined)
      ageMs = Math.min(ageMs, store.clock.wallMs() - (Number(Buffer.from(time).toString()) || 0))
  }
  return ageMs < ACTIVE_READER_MS ? 'active' : ageMs < STALLED_READER_MS ? 'stalled' : 'none'
}

/** Never rejects, because an earlier place may be full or read-only. */
async function inEarlierPlaces(
  store: ClusterStore,
  { place, earlier }: StoreSetting,
  signal: AbortSignal | undefined,
  send: (place: ObjectStore, name: string, limit: AbortSignal) => Promise<void>,
): Promise<void> {
  await Promise.allSettled(
    earlier.map(each =>
      store.request(REQUEST_MS, signal, async limit => send(store.at(each), READER + place!.id, limit)),
    ),
  )
}
