// A restore and `store off` give up a whole place. Snapshots and copies of the servers may still need the place, so it
// is kept and deleted by the rules for an unused object.

import type { Term } from '../../base/znodes/duty.ts'
import { inParallel } from '../../base/znodes/in-parallel.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { awaitBackups } from '../../base/znodes/restoring.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { listAll } from './checked-store.ts'
import { claimsAmong, hasRival, objectOfClaim } from './claims.ts'
import { DELETES_PER_REQUEST, LIST_MS, REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { DELETED_EARLY, measure, readRules, SIZES_IN_FLIGHT } from './keeping-rules.ts'
import { HELD, HISTORY, MARKER, PAGES, VALUES } from './object-names.ts'
import { StoreHistory } from './store-history.ts'
import { readersOf } from './place-readers.ts'
import { isStoreNotFound } from './store-errors.ts'
import { readStoreHold } from './store-hold.ts'
import type { PresentSetting, RetiredLocation, StoreLocation } from './store-setting.ts'
import { decodeUnused, dueAmong } from './unused-objects.ts'

/** A claim with the highest number. Every history sees it as a rival's, so none can claim the place afterwards. */
const LAST_CLAIM = objectOfClaim({ number: Number.MAX_SAFE_INTEGER, writer: 'retired' })

/**
 * Claims and measures the place, for `StoreSetting.retired`. Resolves to `undefined` if the place is lost or the
 * setting is outdated. Throws the errors of the store.
 */
export async function retire(
  source: ClusterZnodes,
  store: ClusterStore,
  setting: PresentSetting,
  signal: AbortSignal | undefined,
): Promise<RetiredLocation | undefined> {
  const place = setting.place!
  const list = await store.request(REQUEST_MS, signal, limit => store.at(place).get(HELD, limit))
  const known = new Map(decodeUnused(list).map(each => [each.name, each.bytes]))
  const sizeOf = async (name: string): Promise<number> =>
    known.get(name) ?? measure(store, place, name, signal)
  const sizes = await inParallel(await objectsAt(store, place, signal), sizeOf, SIZES_IN_FLIGHT)
  const bytes = sizes.reduce((sum, size) => sum + size, 0)
  const hold = await untilAnswered(source.zk, () => readStoreHold(source), signal)
  const { state, claims } = await new StoreHistory(source, store).claim(setting, signal)
  if (state !== 'own') return undefined
  return { place, claims, bytes, sinceMs: Math.floor(store.clock.wallMs()), heldUntilMs: hold?.untilMs ?? 0 }
}

/** Deletes the objects of a retired place if they are due. Resolves to whether the cluster can forget the place. */
export async function clearIfDue(
  term: Term,
  store: ClusterStore,
  retired: RetiredLocation,
  signal: AbortSignal,
): Promise<boolean> {
  const { place, claims } = retired
  const objects = store.at(place)
  const judge = async (): Promise<'lost' | 'kept' | 'due'> => {
    const names = await store.request(REQUEST_MS, signal, limit => listAll(objects, HISTORY, limit))
    if (hasRival(claims, claimsAmong(names.filter(name => name !== LAST_CLAIM)))) return 'lost'
    const readers = await readersOf(store, place, names, signal)
    const rules = await readRules(term, store, place, signal)
    return dueAmong([retired], { ...rules, readers }).due.length > 0 ? 'due' : 'kept'
  }
  try {
    const { due, early } = dueAmong([retired], await readRules(term, store, place, signal))
    if (due.length === 0) return false
    await awaitBackups(term.zk, term.layout, signal)
    let verdict = await judge()
    if (verdict === 'due') {
      await store.request(REQUEST_MS, signal, limit => objects.put(LAST_CLAIM, Buffer.alloc(0), limit))
      verdict = await judge()
    }
    if (verdict !== 'due') return verdict === 'lost'
    if (early !== undefined)
      term.logger.log('warn', DELETED_EARLY, { limit: early, location: store.locationOf(place) })
    const names = [...(await objectsAt(store, place, signal)), HELD]
    // Delete the claims only after the marker. They keep other clusters out until the missing marker does.
    const history = await store.request(REQUEST_MS, signal, limit => listAll(objects, HISTORY, limit))
    for (const rest of [names, [MARKER], history])
      while (rest.length > 0)
        await store.request(LIST_MS, signal, limit =>
          objects.delete(rest.splice(0, DELETES_PER_REQUEST), limit),
        )
    return true
  } catch (error) {
    if (!isStoreNotFound(error)) throw error
    // The operator has deleted the place.
    store.meter.forgetFailure()
    return true
  }
}

/** Lists the pages and the large values. */
export async function objectsAt(
  store: ClusterStore,
  place: StoreLocation,
  signal: AbortSignal | undefined,
): Promise<string[]> {
  const list = (folder: string): Promise<string[]> =>
    store.request(LIST_MS, signal, limit => listAll(store.at(place), folder, limit))
  return [...(await list(PAGES)), ...(await list(VALUES))]
}
