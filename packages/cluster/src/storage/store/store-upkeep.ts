import { messageOf, sleep } from '@conclave/core'
import type { Term } from '../../base/znodes/duty.ts'
import { inParallel } from '../../base/znodes/in-parallel.ts'
import { listAll } from './checked-store.ts'
import { LIST_MS, type ClusterStore, type SettingChange } from './cluster-store.ts'
import { Limiter } from './limiter.ts'
import { copyInParts, PART_BYTES } from './object-parts.ts'
import { PAGES, VALUES } from './object-names.ts'
import { beginReading, endReading, RENEW_READER_MS } from './place-readers.ts'
import { clearIfDue, retire } from './retired-places.ts'
import type { Retries } from './retries.ts'
import { settingAt, settingOfCopy } from './setting-changes.ts'
import { LOOK_MS } from './store-keeping.ts'
import { NO_STORE, type PresentSetting } from './store-setting.ts'

const COPIES_IN_FLIGHT = 4

export interface UpkeepParts {
  readonly term: Term
  readonly store: ClusterStore
  readonly retries: Retries
  /** The option `store` of this node. */
  readonly wantedUrl: string | undefined
  /** Whether the term knows that the cluster does not need this object. */
  readonly isUnused: (name: string) => boolean
}

/** Does the leader's work for one version of the setting. Each step ends with a new version, which gets a new instance. */
export class StoreUpkeep {
  readonly #parts: UpkeepParts
  readonly #setting: PresentSetting | undefined
  readonly #signal: AbortSignal

  /** `signal` aborts when the setting changes, or the term ends. */
  constructor(parts: UpkeepParts, setting: PresentSetting | undefined, signal: AbortSignal) {
    this.#parts = parts
    this.#setting = setting
    this.#signal = signal
  }

  async run(): Promise<void> {
    const { term, store, wantedUrl } = this.#parts
    const [setting, signal] = [this.#setting, this.#signal]
    const moveTo = (url: string): Promise<void> =>
      this.#change(() => settingAt(store, url, setting, { signal }))
    const firstUrl = wantedUrl ?? store.defaultUrl
    if (setting === undefined) return firstUrl === undefined ? undefined : moveTo(firstUrl)
    if (setting.isCopied) {
      term.logger.log('warn', 'this cluster is a copy, so it copies the objects of the original')
      return this.#change(() => settingOfCopy(store, setting, signal))
    }
    const { place } = setting
    const url = place && store.urlOf(place)
    // Record the new location of a moved data folder, because processes without `embedded:` must find it too.
    if (place !== undefined && (url !== place.url || (store.defaultUrl ?? setting.home) !== setting.home))
      return this.#change(() => ({ ...setting, place: { ...place, url: url! } }))
    if (wantedUrl !== undefined && wantedUrl !== url) {
      const hasDefault = place?.isDefault === true && setting.isClosing !== true
      if (hasDefault || setting.awaitsUrl === true) return moveTo(wantedUrl)
      const reason = `the cluster has ${url ?? 'turned its store off'}; 'conclave store set' changes that`
      term.logger.log('warn', 'the option store of this node has no effect', { reason })
    }
    if (setting.unseen !== undefined) return this.#lookForUnseen(setting)
    await Promise.all([setting.earlier.length > 0 && this.#copyEarlier(setting), this.#clearRetired(setting)])
  }

  /** Turns a closing store off if it has only unused objects. No write may be in flight. */
  async finishClosing(onEmpty: () => Promise<void>): Promise<void> {
    const { term, store, retries, isUnused } = this.#parts
    const [setting, signal] = [this.#setting!, this.#signal]
    const look = async (limit: AbortSignal): Promise<'empty' | 'unused' | 'used'> => {
      let isEmpty = true
      for (const folder of [PAGES, VALUES])
        for await (const name of store.open(setting).list(folder, limit)) {
          if (!isUnused(name)) return 'used'
          isEmpty = false
        }
      return isEmpty ? 'empty' : 'unused'
    }
    const state = await retries.run(() => store.request(LIST_MS, signal, look), signal)
    if (state === 'used') return
    await onEmpty()
    signal.throwIfAborted()
    term.logger.log('info', 'the cluster no longer uses the store')
    await this.#change(async () => {
      const retired = state === 'empty' ? undefined : await retire(term, store, setting, signal)
      const off = { ...NO_STORE, awaitsUrl: setting.awaitsUrl }
      return retired === undefined ? off : { ...off, retired: [...(setting.retired ?? []), retired] }
    })
  }

  #lookForUnseen(setting: PresentSetting): Promise<void> {
    return this.#change(async () => {
      const earlier = [...setting.earlier]
      for (const place of setting.unseen!)
        if (await this.#parts.store.has(place, this.#signal)) earlier.push(place)
      return { ...setting, earlier, unseen: undefined }
    })
  }

  async #clearRetired(setting: PresentSetting): Promise<void> {
    const { term, store } = this.#parts
    const { retired = [] } = setting
    while (retired.length > 0) {
      for (const place of retired) {
        const isGone = await clearIfDue(term, store, place, this.#signal).catch((error: unknown) => {
          term.logger.log('debug', 'a retired place of the store is not deleted', {
            reason: messageOf(error),
          })
          return false
        })
        if (isGone)
          return this.#change(() => ({ ...setting, retired: retired.filter(each => each !== place) }))
      }
      await sleep(store.clock, LOOK_MS, this.#signal)
    }
  }

  async #copyEarlier(setting: PresentSetting): Promise<void> {
    const { term, store, retries } = this.#parts
    const signal = this.#signal
    const place = setting.place!
    let renewAtMs = -Infinity
    const send = <T>(request: (limit: AbortSignal) => Promise<T>): Promise<T> =>
      retries.run(async () => {
        if (store.clock.nowMs() >= renewAtMs) {
          renewAtMs = store.clock.nowMs() + RENEW_READER_MS
          await beginReading(store, setting, signal)
        }
        // Copies get the long timeout of lists, because a large value can take as long.
        return store.request(LIST_MS, signal, request)
      }, signal)
    // Large values are copied one at a time, because a bucket takes only whole objects, which must fit into the memory.
    const large = new Limiter(1)
    for (const folder of [PAGES, VALUES]) {
      const present = new Set(await send(limit => listAll(store.at(place), folder, limit)))
      for (const earlier of setting.earlier) {
        const names = await send(limit => listAll(store.at(earlier), folder, limit))
        const missing = names.filter(name => !present.has(name))
        const copy = async (name: string): Promise<void> => {
          if (folder === PAGES && this.#parts.isUnused(name)) return
          const [from, to] = [store.at(earlier), store.at(place)]
          const first = await send(limit => from.getRange(name, { offset: 0, bytes: PART_BYTES }, limit))
          if (first === undefined) return
          if (first.length !== PART_BYTES) await send(limit => to.put(name, first, limit))
          else await large.run(signal, () => send(limit => copyInParts(name, from, to, limit)))
          present.add(name)
        }
        await inParallel(missing, copy, COPIES_IN_FLIGHT)
      }
    }
    const from = setting.earlier.map(each => store.locationOf(each)).join(', ')
    term.logger.log('info', 'the objects are copied', { from, to: store.locationOf(place) })
    await endReading(store, setting, signal)
    await this.#change(() => ({ ...setting, earlier: [], copiedFrom: setting.earlier }))
  }

  #change(next: () => ReturnType<SettingChange>): Promise<void> {
    const { term, store, retries } = this.#parts
    const ifUnchanged: SettingChange = present =>
      present?.version === this.#setting?.version ? next() : undefined
    return retries.run(
      () => store.change(ifUnchanged, this.#signal, { fence: term.lease.check }),
      this.#signal,
    )
  }
}
