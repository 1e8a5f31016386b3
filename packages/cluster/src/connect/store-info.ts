import { messageOf } from '@conclave/core'
import { listAll } from '../storage/store/checked-store.ts'
import { ANSWER_MS, LIST_MS, REQUEST_MS, type ClusterStore } from '../storage/store/cluster-store.ts'
import { HELD, PAGES, VALUES } from '../storage/store/object-names.ts'
import { readKeeping, type StoreKeeping } from '../storage/store/store-keeping.ts'
import type { StoreLocation, StoreSetting } from '../storage/store/store-setting.ts'
import { decodeUnused } from '../storage/store/unused-objects.ts'
import { untilAnswered } from '../base/znodes/until-answered.ts'
import type { StoreSource } from '../storage/values/store-source.ts'

/** The store of a cluster, as this process sees it. */
export interface StoreInfo {
  /** `moving`: the leader still copies objects from `movingFrom`. `closing`: the objects return, and then the state is `none`. */
  readonly state: 'none' | 'open' | 'moving' | 'closing'
  /** The folder, or the URL of S3. Absent without a store. */
  readonly url?: string | undefined
  /** The part of `url` that belongs to this cluster. */
  readonly location?: string | undefined
  readonly movingFrom: readonly string[]
  /** How many objects are there, besides the unused objects. Absent without a store, and with `trouble`. */
  readonly objects?: { readonly pages: number; readonly values: number } | undefined
  /** The objects that stay only for snapshots of the servers, and when the oldest became unused. Absent like `objects`. */
  readonly unused?:
    { readonly objects: number; readonly bytes: number; readonly sinceMs?: number | undefined } | undefined
  /** What `keep` has set. Absent without a store. */
  readonly keeping?: StoreKeeping | undefined
  /** The locations that a restore or `off` has given up. The leader deletes them like unused objects. Absent without any. */
  readonly retired?: readonly { readonly location: string; readonly bytes: number }[] | undefined
  /** The locations from which the cluster has copied its objects, if they still exist. It never deletes them. */
  readonly copiedFrom?: readonly string[] | undefined
  /** Why this process cannot list the objects. */
  readonly trouble?: string | undefined
}

export async function storeInfoOf(source: StoreSource, signal: AbortSignal | undefined): Promise<StoreInfo> {
  const { zk, store } = source
  const setting = await store.read(signal)
  const retired = (setting?.retired ?? []).map(({ place, bytes }) => ({
    location: store.locationOf(place),
    bytes,
  }))
  const rest = retired.length > 0 ? { retired } : {}
  if (setting?.place === undefined) return { state: 'none', movingFrom: [], ...rest }
  const { place, earlier, unseen = [], isClosing, isCopied } = setting
  const movingFrom = [...earlier, ...unseen].map(each => store.locationOf(each))
  const info: StoreInfo = {
    state: isClosing === true ? 'closing' : movingFrom.length > 0 || isCopied ? 'moving' : 'open',
    url: store.urlOf(place),
    location: store.locationOf(place),
    movingFrom,
    keeping: await untilAnswered(zk, () => readKeeping(source), signal),
    ...rest,
  }
  try {
    return { ...info, ...(await contentsOf(store, setting, signal)) }
  } catch (error) {
    signal?.throwIfAborted()
    return { ...info, trouble: messageOf(error) }
  }
}

async function contentsOf(
  store: ClusterStore,
  setting: StoreSetting,
  signal: AbortSignal | undefined,
): Promise<Pick<StoreInfo, 'objects' | 'unused' | 'copiedFrom'>> {
  const find = (place: StoreLocation): Promise<void> =>
    store.request(ANSWER_MS, signal, async limit => store.at(place).check(limit))
  const list = async (folder: string): Promise<Set<string>> =>
    new Set(await store.request(LIST_MS, signal, limit => listAll(store.open(setting), folder, limit)))
  await find(setting.place!)
  const [pages, values] = [await list(PAGES), await list(VALUES)]
  const held = await store.request(REQUEST_MS, signal, limit => store.at(setting.place!).get(HELD, limit))
  let [objects, bytes, sinceMs] = [0, 0, Infinity]
  for (const each of decodeUnused(held)) {
    if (!pages.delete(each.name) && !values.delete(each.name)) continue
    objects++
    bytes += each.bytes ?? 0
    sinceMs = Math.min(sinceMs, each.sinceMs)
  }
  const copiedFrom: string[] = []
  for (const place of setting.copiedFrom ?? [])
    if (await store.has(place, signal, ANSWER_MS).catch(() => true)) copiedFrom.push(store.locationOf(place))
  return {
    objects: { pages: pages.size, values: values.size },
    unused: { objects, bytes, ...(sinceMs < Infinity && { sinceMs }) },
    ...(copiedFrom.length > 0 && { copiedFrom }),
  }
}
