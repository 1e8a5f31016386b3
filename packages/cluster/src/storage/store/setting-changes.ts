import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { beginReading } from './place-readers.ts'
import { proveStore } from './store-probe.ts'
import { placesOf, type PresentSetting, type StoreSetting } from './store-setting.ts'
import { isS3 } from './store-url.ts'

interface MoveOptions {
  readonly abandons?: boolean
  readonly signal?: AbortSignal | undefined
  /** Resolves to whether the places of this setting have all objects that the cluster needs. */
  readonly isWhole?: (setting: StoreSetting) => Promise<boolean>
}

/**
 * Returns a setting that puts the store at this URL, or `undefined` if it is already there. The setting keeps
 * all objects. With `abandons`, it gives up the objects that are not at the URL. Throws the errors of the
 * store at that URL.
 */
export async function settingAt(
  store: ClusterStore,
  url: string,
  present: PresentSetting | undefined,
  { abandons = false, signal, isWhole }: MoveOptions,
): Promise<StoreSetting | undefined> {
  const unseen = abandons ? undefined : present?.unseen
  const own = present?.isCopied === false ? present.place : undefined
  if (own === undefined || store.urlOf(own) !== url || abandons) await proveStore(store, url, signal)
  if (present === undefined || own === undefined) {
    const earlier = present === undefined || abandons ? [] : placesOf(present)
    return { place: await store.prepare(url, signal), earlier, unseen }
  }
  // An unchanged URL is not probed, because the folder of the nodes may be on another host.
  if (store.urlOf(own) === url && !abandons)
    return present.isClosing === true ? { place: own, earlier: present.earlier, unseen } : undefined
  const same = store.placeAt(url, own.id)
  if (!(await store.has(same, signal)))
    return { place: await store.prepare(url, signal), earlier: abandons ? [] : placesOf(present), unseen }
  if (abandons) return { place: same, earlier: [] }
  // The cluster's place exists at the new URL, so somebody has moved or copied it there. A copy lacks the later writes,
  // so the leader must still copy from the old place.
  const remains = await store.has(own, signal).catch(() => true)
  const earlier = present.earlier.filter(place => store.locationOf(place) !== store.locationOf(same))
  const moved = { place: same, earlier, unseen }
  if (remains || (await isWhole?.(moved)) === false) return { ...moved, earlier: [own, ...earlier] }
  // The old folder stays in the setting, because another host may have it, and may write there until the change.
  return isS3(own.url) ? moved : { ...moved, unseen: [own, ...(unseen ?? [])] }
}

/** Gives the copy of a cluster a place of its own beside that of the original. */
export async function settingOfCopy(
  store: ClusterStore,
  copied: StoreSetting,
  signal: AbortSignal | undefined,
): Promise<StoreSetting> {
  const original = copied.place!
  // Check the marker first, because this host may have an unrelated folder of the same name.
  await store.request(REQUEST_MS, signal, limit => store.at(original).checkOnce(limit))
  const place = await store.prepare(store.urlOf(original), signal)
  const setting = { place, earlier: placesOf(copied), unseen: copied.unseen, isClosing: copied.isClosing }
  await beginReading(store, setting, signal)
  return setting
}
