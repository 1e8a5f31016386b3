import { MARKER } from './object-names.ts'
import { getRange, putChunks } from './object-parts.ts'
import type { ByteRange, ChunkedObject, ObjectStore } from './object-store.ts'
import { isStoreNotFound, storeNotFound } from './store-errors.ts'

/** Guards a place with the cluster's marker. Writes, deletes, lists and the answer "missing" all require the marker. */
export class CheckedStore implements ObjectStore {
  readonly #store: ObjectStore
  readonly #location: string
  #isKnown = false

  constructor(store: ObjectStore, location: string) {
    this.#store = store
    this.#location = location
  }

  /** The store without the check of the marker. Probes must tell a failed write from a failed read of the marker. */
  get unchecked(): ObjectStore {
    return this.#store
  }

  async mark(data: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.#store.put(MARKER, data, signal)
    // Read the marker back, because the credentials may allow only writes.
    await this.check(signal)
  }

  /** Throws `STORE_NOT_FOUND`. */
  async check(signal: AbortSignal): Promise<void> {
    if ((await this.#store.get(MARKER, signal)) === undefined) throw storeNotFound(this.#location)
    this.#isKnown = true
  }

  /** Like `check`, unless this process has found the marker before. */
  async checkOnce(signal: AbortSignal): Promise<void> {
    if (!this.#isKnown) await this.check(signal)
  }

  async put(name: string, data: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.checkOnce(signal)
    await this.#store.put(name, data, signal)
  }

  async putChunks(name: string, object: ChunkedObject, signal: AbortSignal): Promise<void> {
    await this.checkOnce(signal)
    await putChunks(this.#store, name, object, signal)
  }

  get(name: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#read(() => this.#store.get(name, signal), signal)
  }

  getRange(name: string, range: ByteRange, signal: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#read(() => getRange(this.#store, name, range, signal), signal)
  }

  async sizeOf(name: string, signal: AbortSignal): Promise<number | undefined> {
    return this.#store.sizeOf?.(name, signal) ?? (await this.#store.get(name, signal))?.length
  }

  async delete(names: readonly string[], signal: AbortSignal): Promise<void> {
    await this.checkOnce(signal)
    await this.#store.delete(names, signal)
  }

  async *list(folder: string, signal: AbortSignal): AsyncIterable<string> {
    await this.check(signal)
    yield* this.#store.list(folder, signal)
  }

  close(): void {
    this.#store.close()
  }

  async #read(
    read: () => Promise<Uint8Array | undefined>,
    signal: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    const data = await read()
    if (data !== undefined) return data
    await this.check(signal)
    // Read again: the drive may have been away during the first read, and back for the check of the marker.
    return read()
  }
}

/** Reads from all places, and changes only the first place. The `unseen` places may be gone. */
export function layered(
  [first, ...earlier]: readonly [ObjectStore, ...ObjectStore[]],
  unseen: readonly ObjectStore[],
): ObjectStore {
  const find = async (
    read: (store: ObjectStore) => Promise<Uint8Array | undefined>,
  ): Promise<Uint8Array | undefined> => {
    for (const store of [first, ...earlier, ...unseen]) {
      const data = await read(store).catch((error: unknown) => {
        if (unseen.includes(store) && isStoreNotFound(error)) return undefined
        throw error
      })
      if (data !== undefined) return data
    }
    return undefined
  }
  return {
    put: (name, data, signal) => first.put(name, data, signal),
    delete: (names, signal) => first.delete(names, signal),
    putChunks: (name, object, signal) => putChunks(first, name, object, signal),
    get: (name, signal) => find(store => store.get(name, signal)),
    getRange: (name, range, signal) => find(store => getRange(store, name, range, signal)),
    async *list(folder, signal) {
      if (earlier.length === 0) return yield* first.list(folder, signal)
      const names = new Set<string>()
      for (const store of [first, ...earlier])
        for await (const name of store.list(folder, signal)) names.add(name)
      yield* names
    },
    // A no-op, because the `ClusterStore` owns and closes the places.
    close: () => {},
  }
}

export async function listAll(store: ObjectStore, folder: string, signal: AbortSignal): Promise<string[]> {
  const names: string[] = []
  for await (const name of store.list(folder, signal)) names.push(name)
  return names
}
