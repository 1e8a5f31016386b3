import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { isStoreNotFound } from './store-errors.ts'
import { placesOf, type PresentSetting, type StorePlace, type StoreSetting } from './store-setting.ts'

/**
 * Returns the setting that has the store at this URL, or `undefined` if the present setting has. No object is lost, unless
 * `abandons` gives up those that are not at the URL. Throws the errors of the store at that URL.
 */
export async function settingAt(
  store: ClusterStore,
  url: string,
  present: PresentSetting | undefined,
  { abandons = false, signal }: { readonly abandons?: boolean; readonly signal?: AbortSignal | undefined },
): Promise<StoreSetting | undefined> {
  const isThere = (place: StorePlace): Promise<boolean> =>
    store.request(REQUEST_MS, signal, limit =>
      store
        .at(place)
        .check(limit)
        .then(() => true, falseIfNotFound),
    )
  const own = present?.isCopied === false ? present.place : undefined
  if (present === undefined || own === undefined) {
    const earlier = present === undefined || abandons ? [] : placesOf(present)
    return { place: await store.prepare(url, signal), earlier }
  }
  // This process need not see the folder of the nodes.
  if (store.urlOf(own) === url && !abandons)
    return present.isClosing === true ? { place: own, earlier: present.earlier } : undefined
  const same = store.placeAt(url, own.id)
  if (!(await isThere(same)))
    return { place: await store.prepare(url, signal), earlier: abandons ? [] : placesOf(present) }
  if (abandons) return { place: same, earlier: [] }
  // Somebody has moved the objects, or has copied them. A copy lacks what the cluster has written since.
  const remains = await isThere(own).catch(() => true)
  const earlier = present.earlier.filter(place => store.locationOf(place) !== store.locationOf(same))
  return { place: same, earlier: remains ? [own, ...earlier] : earlier }
}

/** Gives the copy of a cluster a place of its own beside that of the original. */
export async function settingOfCopy(
  store: ClusterStore,
  copied: StoreSetting,
  signal: AbortSignal | undefined,
): Promise<StoreSetting> {
  const original = copied.place!
  // This host may have another folder of that name.
  await store.request(REQUEST_MS, signal, limit => store.at(original).checkOnce(limit))
  const place = await store.prepare(store.urlOf(original), signal)
  return { place, earlier: placesOf(copied), isClosing: copied.isClosing }
}

function falseIfNotFound(error: unknown): false {
  if (isStoreNotFound(error)) return false
  throw error
}
