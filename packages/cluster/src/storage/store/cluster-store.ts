// The store of a cluster keeps cold pages of queues and large values outside ZooKeeper. One znode says where it is (`store-setting.ts`).
// Each process reaches it through a `ClusterStore`. A node leads only if its `StoreGuard` has found the store. The leader's `TermStore`
// writes, reads and deletes pages, and carries out changes of the setting. `StoredValues` puts large values there, from any process.

import { setMaxListeners } from 'node:events'
import { dirname } from 'node:path'
import { closedClusterError, MultiError, type TransactionOp, type Watcher } from '@conclave/client'
import { codeOf, orAborted, type Clock, type Platform } from '@conclave/core'
import { limited } from '@conclave/recipes'
import { DeposedError } from '../../base/znodes/deposed-error.ts'
import { birthOf } from '../../base/znodes/identity.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { type Znode, putOp } from '../../base/znodes/requests.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { CheckedStore, layered } from './checked-store.ts'
import { FolderStore } from './folder-store.ts'
import type { ObjectStore, OpenS3 } from './object-store.ts'
import { spareOp } from './spare-setting.ts'
import { isStoreNotFound } from './store-errors.ts'
import { StoreMeter } from './store-meter.ts'
import {
  decodeSetting,
  encodeSetting,
  placesOf,
  type PresentSetting,
  type StoreLocation,
  type StoreSetting,
} from './store-setting.ts'
import { below, isS3, openBucket } from './store-url.ts'

/** The timeout of a request for one page. */
export const REQUEST_MS = 30_000
/** The timeout of a list. It is long, because S3 needs one request for each 1,000 objects. */
export const LIST_MS = 600_000
/** The timeout of a command's first request. It shows whether the store answers at all, before a list that may take minutes. */
export const ANSWER_MS = 10_000
/** S3 deletes this many objects in one request. */
export const DELETES_PER_REQUEST = 1_000

const ID_BYTES = 8

export interface ClusterStoreOptions extends ClusterZnodes {
  readonly platform: Platform
  readonly openS3?: OpenS3 | undefined
  /** The default store in the data folder of the embedded server. */
  readonly storeFolder?: string | undefined
  /** Whether this process is one of three hubs that run their own servers. */
  readonly isPeer?: boolean | undefined
  /** Deletes unused objects at once. Simulations need this, because a kept object would hide a wrong delete. */
  readonly deletesAtOnce?: boolean | undefined
}

/** Returns the next setting, or `undefined` to change nothing. It runs again if another process was faster. */
export type SettingChange = (
  present: PresentSetting | undefined,
) => StoreSetting | undefined | Promise<StoreSetting | undefined>

/** A process's access to the store of its cluster. It sends no request by itself. */
export class ClusterStore {
  readonly meter: StoreMeter
  readonly clock: Clock
  readonly deletesAtOnce: boolean
  readonly isPeer: boolean
  /** The default store, if this process uses the embedded server. */
  readonly defaultUrl: string | undefined
  readonly #options: ClusterStoreOptions
  /** By location. */
  readonly #places = new Map<string, CheckedStore>()
  /** The id of each unfinished `prepare`, by URL. A retry reuses the id, so that failures leave only one empty folder. */
  readonly #unmarkedIds = new Map<string, string>()
  readonly #closing = new AbortController()

  constructor(options: ClusterStoreOptions) {
    this.#options = options
    this.meter = new StoreMeter(options.platform.clock)
    this.clock = options.platform.clock
    this.deletesAtOnce = options.deletesAtOnce === true
    this.isPeer = options.isPeer === true
    this.defaultUrl = options.storeFolder
    setMaxListeners(0, this.#closing.signal)
  }

  /** Aborts when the connection to the cluster closes. */
  get signal(): AbortSignal {
    return this.#closing.signal
  }

  /** Resolves to `undefined` if the cluster has never had a store. Throws like `decodeSetting`. */
  async read(signal?: AbortSignal, watch?: Watcher): Promise<PresentSetting | undefined> {
    const { znode, birth } = await this.#load(signal, watch)
    return znode && this.#decode(znode, birth)
  }

  /**
   * Replaces the setting, unless it has changed meanwhile. The place of the new setting must belong to this cluster. With `fence`,
   * throws `DeposedError`. With `ignoresDamage`, a damaged setting counts as absent.
   */
  async change(
    next: SettingChange,
    signal?: AbortSignal,
    { fence, ignoresDamage }: { readonly fence?: TransactionOp; readonly ignoresDamage?: boolean } = {},
  ): Promise<void> {
    const { zk, layout } = this.#options
    const apply = async (): Promise<boolean> => {
      const { znode, birth } = await this.#load(signal)
      let present: PresentSetting | undefined
      try {
        present = znode && (await this.#decode(znode, birth))
      } catch (error) {
        if (ignoresDamage !== true || codeOf(error) !== 'STORE_UNUSABLE') throw error
      }
      const setting = await next(present)
      if (setting === undefined) return true
      const retired = setting.retired ?? present?.retired
      const data = encodeSetting({ ...setting, retired, birth, home: this.defaultUrl ?? present?.home })
      const ops = [putOp(layout.store, data, znode?.stat.version), await spareOp(this.#options, data)]
      try {
        await zk.multi(fence === undefined ? ops : [fence, ...ops])
        return true
      } catch (error) {
        if (fence !== undefined && error instanceof MultiError && error.index === 0)
          throw new DeposedError(error)
        if (codeOf(error) === 'NODE_EXISTS' || codeOf(error) === 'BAD_VERSION') return false
        throw error
      }
    }
    while (!(await untilAnswered(zk, apply, signal))) signal?.throwIfAborted()
  }

  /** Creates a new, empty place at this URL. Throws `UsageError`, and the errors of the store. */
  async prepare(url: string, signal?: AbortSignal): Promise<StoreLocation> {
    const { layout, platform } = this.#options
    const name = layout.cluster.replace(/[^\w-]+/g, '_').slice(0, 40)
    const id =
      this.#unmarkedIds.get(url) ?? `${name}-${Buffer.from(platform.random.bytes(ID_BYTES)).toString('hex')}`
    this.#unmarkedIds.set(url, id)
    const place = this.placeAt(url, id)
    const store = this.at(place)
    await this.request(REQUEST_MS, signal, async limit => {
      if (!isS3(url)) {
        await platform.disk.makeFolder(below(url, id))
        await platform.disk.syncFolder(url)
        // Ignore a failure of this sync, because the parent folder may be readable only by root.
        await platform.disk.syncFolder(dirname(url)).catch(() => {})
      }
      await store.mark(Buffer.from(`${JSON.stringify({ cluster: layout.cluster, id })}\n`), limit)
    })
    this.#unmarkedIds.delete(url)
    return place
  }

  placeAt(url: string, id: string): StoreLocation {
    return url === this.defaultUrl ? { url, id, isDefault: true } : { url, id }
  }

  urlOf(place: StoreLocation): string {
    return (place.isDefault === true ? this.defaultUrl : undefined) ?? place.url
  }

  locationOf(place: StoreLocation): string {
    return below(this.urlOf(place), place.id)
  }

  /** Throws `UsageError` if this process can never use the place. */
  at(place: StoreLocation): CheckedStore {
    const { platform, openS3 } = this.#options
    const location = this.locationOf(place)
    let store = this.#places.get(location)
    if (store !== undefined) return store
    this.signal.throwIfAborted()
    store = new CheckedStore(
      isS3(location) ? openBucket(location, openS3) : new FolderStore(platform, location),
      location,
    )
    this.#places.set(location, store)
    return store
  }

  /**
   * Returns one view of all places of a setting, which must have a `place`. Wrap each call in `request`. Throws like
   * `at`.
   */
  open(setting: StoreSetting): ObjectStore {
    const [first, ...earlier] = placesOf(setting).map(place => this.at(place))
    return layered(
      [first!, ...earlier],
      (setting.unseen ?? []).map(place => this.at(place)),
    )
  }

  /** Resolves to whether this host sees the place. Throws the other errors of the store. */
  has(
    place: StoreLocation,
    signal: AbortSignal | undefined,
    timeoutMs: number = REQUEST_MS,
  ): Promise<boolean> {
    return this.request(timeoutMs, signal, async limit => {
      try {
        await this.at(place).check(limit)
        return true
      } catch (error) {
        if (isStoreNotFound(error)) return false
        throw error
      }
    })
  }

  /** Resolves to `Infinity` for a bucket, or if the free space is unknown. */
  async freeBytesAt(place: StoreLocation, signal: AbortSignal): Promise<number> {
    const location = this.locationOf(place)
    if (isS3(location)) return Infinity
    return orAborted(
      this.#options.platform.disk.freeBytes(location).catch(() => Infinity),
      signal,
    )
  }

  /** Sends one request within a time limit, and counts it. */
  request<T>(
    timeoutMs: number,
    signal: AbortSignal | undefined,
    send: (limit: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#options.platform
    const ended = signal ?? this.signal
    return this.meter.watch(
      () =>
        limited(clock, 'a request to the store', { timeoutMs, signal: ended }, limit =>
          orAborted(orAborted(send(limit), limit), this.signal),
        ),
      ended,
    )
  }

  close(): void {
    this.#closing.abort(closedClusterError())
    for (const store of this.#places.values()) store.close()
    this.#places.clear()
  }

  async #load(
    signal: AbortSignal | undefined,
    watch?: Watcher,
  ): Promise<{ readonly znode: Znode | undefined; readonly birth: string | undefined }> {
    const { zk, layout } = this.#options
    const load = (): Promise<[unknown, unknown, Znode | undefined, string | undefined]> =>
      Promise.all([
        // The sync brings this server up to date. A process on another server may already have named an object under a
        // newer setting.
        zk.sync(layout.root),
        watch && zk.exists(layout.store, { watch }),
        zk.getData(layout.store).catch(ignoring('NO_NODE')),
        zk.exists(layout.root).then(root => (root === null ? undefined : birthOf(root))),
      ])
    const [, , znode, birth] = await untilAnswered(zk, load, signal)
    return { znode, birth }
  }

  async #decode({ data, stat: { version } }: Znode, birth: string | undefined): Promise<PresentSetting> {
    const setting = decodeSetting(data, this.#options.layout.store)
    const { place, home = this.defaultUrl } = setting
    // Ignore a move if the place is the default store, because a copy of a data folder has its own copy of that store.
    const hasMoved = place?.isDefault !== true && home !== (this.defaultUrl ?? home)
    // Look for the original's folder, because claims do not reveal an original that has been stopped since the copy.
    const hasOriginal =
      hasMoved && (await this.#options.platform.disk.list(dirname(home!)).catch(() => [])).length > 0
    return { ...setting, version, isCopied: place !== undefined && (setting.birth !== birth || hasOriginal) }
  }
}
