import { MARKER } from './object-names.ts'
import type { ObjectStore } from './object-store.ts'
import { isStoreNotFound, storeNotFound } from './store-errors.ts'

/** One place of a store. It uses the place, and calls an object missing, only if the cluster's marker is there. */
export class CheckedStore implements ObjectStore {
  readonly #store: ObjectStore
  readonly #location: string
  #isKnown = false

  constructor(store: ObjectStore, location: string) {
    this.#store = store
    this.#location = location
  }

  /** For probes, which must tell a failed write from a failed read of the marker. */
  get unchecked(): ObjectStore {
    return this.#store
  }

  async mark(data: Uint8Array, signal: AbortSignal): Promise<void> {
    await this.#store.put(MARKER, data, signal)
    // Credentials may allow only writes.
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

  async get(name: string, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const data = await this.#store.get(name, signal)
    if (data !== undefined) return data
    await this.check(signal)
    // The drive may have returned between both requests.
    return this.#store.get(name, signal)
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
}

/** Reads from all places, and changes only the first place. The `unseen` places may be gone. */
export function layered(
  [first, ...earlier]: readonly [ObjectStore, ...ObjectStore[]],
  unseen: readonly ObjectStore[],
): ObjectStore {
  return {
    put: (name, data, signal) => first.put(name, data, signal),
    delete: (names, signal) => first.delete(names, signal),
    async get(name, signal) {
      for (const store of [first, ...earlier, ...unseen]) {
        const data = await store.get(name, signal).catch((error: unknown) => {
          if (unseen.includes(store) && isStoreNotFound(error)) return undefined
          throw error
        })
        if (data !== undefined) return data
      }
      return undefined
    },
    async *list(folder, signal) {
      if (earlier.length === 0) return yield* first.list(folder, signal)
      const names = new Set<string>()
      for (const store of [first, ...earlier])
        for await (const name of store.list(folder, signal)) names.add(name)
      yield* names
    },
    // The places belong to the `ClusterStore`.
    close: () => {},
  }
}

export async function listAll(store: ObjectStore, folder: string, signal: AbortSignal): Promise<string[]> {
  const names: string[] = []
  for await (const name of store.list(folder, signal)) names.push(name)
  return names
}
