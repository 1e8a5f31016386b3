import { abortAfter, ConclaveError, forShell, messageOf } from '@conclave/core'
import { DELETES_PER_REQUEST, REQUEST_MS, type SettingChange } from '../../storage/store/cluster-store.ts'
import { CommandObjects } from '../../storage/store/command-objects.ts'
import { MARKER, PAGES, valueObjectOf, VALUES } from '../../storage/store/object-names.ts'
import { retire } from '../../storage/store/retired-places.ts'
import { isStoreNotFound, storeUnusable } from '../../storage/store/store-errors.ts'
import type { StoreLocation } from '../../storage/store/store-setting.ts'
import { DeposedError } from '../../base/znodes/deposed-error.ts'
import type { StoreSource } from '../../storage/values/store-source.ts'
import { splitName } from '../../storage/values/value-files.ts'
import { inParallel } from '../../base/znodes/in-parallel.ts'
import type { BackupReader } from './backup-reader.ts'
import type { ClusterRewrite } from './cluster-rewrite.ts'

/** Returns the URL of the store that gets the objects and large values of a backup, if any. It changes nothing. */
export async function storeForRestore(
  { store, layout }: StoreSource,
  { objects, values }: BackupReader,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  if (objects.size + values.size === 0) return undefined
  const setting = await store.read(signal)
  const place = setting?.isClosing === true ? undefined : setting?.place
  const url = setting === undefined ? store.defaultUrl : place && store.urlOf(place)
  const command = `conclave store set URL --cluster ${forShell(layout.cluster)}`
  if (url === undefined && objects.size > 0) {
    const message = `the backup has tasks or outcomes from a store, and cluster '${layout.cluster}' has none: run '${command}' first`
    throw new ConclaveError(message, { code: 'STORE_REQUIRED' })
  }
  if (place === undefined) return url
  // The nodes may see another folder of this name than this host does.
  await store
    .request(REQUEST_MS, signal, async limit => store.at(place).check(limit))
    .catch((error: unknown) => {
      signal?.throwIfAborted()
      if (!isStoreNotFound(error)) throw storeUnusable(url!, error)
      const message = `${messageOf(error)}: restore where the nodes run, or replace a lost store with '${command} --abandon'`
      throw new ConclaveError(message, { code: 'STORE_NOT_FOUND', cause: error })
    })
  return url
}

/**
 * The objects of a backup in a new place of a store. No leader knows that place before `adopt`, so neither a sweep nor a late
 * delete of a deposed leader can reach them.
 */
export class RestoredObjects implements AsyncDisposable {
  readonly #source: StoreSource
  readonly #place: StoreLocation
  readonly #signal: AbortSignal | undefined
  #replaced: StoreLocation | undefined
  #isAdopted = false

  private constructor(source: StoreSource, place: StoreLocation, signal: AbortSignal | undefined) {
    this.#source = source
    this.#place = place
    this.#signal = signal
  }

  /** Throws `STORE_UNUSABLE`. */
  static async prepare(
    source: StoreSource,
    url: string,
    signal: AbortSignal | undefined,
  ): Promise<RestoredObjects> {
    const place = await source.store.prepare(url, signal).catch((error: unknown) => {
      signal?.throwIfAborted()
      throw storeUnusable(url, error)
    })
    return new RestoredObjects(source, place, signal)
  }

  /** Throws `STORE_UNUSABLE`. The cluster goes on meanwhile. */
  async write(backup: BackupReader): Promise<void> {
    const objects = this.#objectsAt(this.#place, this.#signal)
    // No write may follow the cleanup after a failure.
    await inParallel([...backup.objects], async ([name, extent]) =>
      objects.put(name, await backup.read(extent)),
    )
    for (const [name, extents] of backup.values) {
      const { jobId, hash } = splitName(name)
      const chunks = async function* (): AsyncGenerator<Uint8Array> {
        for (const extent of extents) yield await backup.read(extent)
      }
      const bytes = extents.reduce((sum, extent) => sum + extent.bytes, 0)
      await objects.putChunks(valueObjectOf(jobId, hash), { bytes, chunks: chunks() })
    }
  }

  /** Makes the place the cluster's store. No leader may work. */
  async adopt(rewrite: ClusterRewrite): Promise<void> {
    // The write may succeed although its reply gets lost.
    this.#isAdopted = true
    const next: SettingChange = async present => {
      const setting = { place: this.#place, earlier: [] }
      if (present?.place === undefined || present.place.id === this.#place.id) return setting
      // After a failure, the place only stays for ever.
      const old = await retire(this.#source, this.#source.store, present, this.#signal).catch(() => undefined)
      if (old === undefined) return { ...setting, copiedFrom: [present.place] }
      this.#replaced = old.bytes > 0 ? old.place : undefined
      return { ...setting, retired: [...(present.retired ?? []), old] }
    }
    await this.#source.store.change(next, this.#signal, { fence: rewrite.fence }).catch((error: unknown) => {
      throw error instanceof DeposedError ? rewrite.takenOver() : error
    })
  }

  /** The location of the objects that the cluster had before. The leader deletes them like other unused objects. */
  get replaced(): string | undefined {
    return this.#replaced && this.#source.store.locationOf(this.#replaced)
  }

  /** Removes the objects of a restore that has failed, if the store answers. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#isAdopted) return
    await this.#clear(this.#place, abortAfter(this.#source.zk.platform.clock, REQUEST_MS)).catch(() => {})
  }

  async #clear(place: StoreLocation, signal: AbortSignal | undefined): Promise<void> {
    const objects = this.#objectsAt(place, signal)
    const names = [...(await objects.list(PAGES)), ...(await objects.list(VALUES)), MARKER]
    for (let at = 0; at < names.length; at += DELETES_PER_REQUEST)
      await objects.delete(names.slice(at, at + DELETES_PER_REQUEST))
  }

  #objectsAt(place: StoreLocation, signal: AbortSignal | undefined): CommandObjects {
    return new CommandObjects(this.#source.store, { place, earlier: [] }, signal)
  }
}
