import { createHash } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { CHANGED, MISSING, unreadable, type Problem } from '../../base/znodes/damage.ts'
import { readAhead } from '../../base/znodes/in-parallel.ts'
import { listAll } from './checked-store.ts'
import { ANSWER_MS, LIST_MS, REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { decodeObject } from './object-frame.ts'
import { valueOfObject } from './object-names.ts'
import { storeUnusable } from './store-errors.ts'
import type { StoreSetting } from './store-setting.ts'
import { below } from './store-url.ts'
import type { Found } from './term-objects.ts'
import { getRange, partsOf, putChunks, scan } from './object-parts.ts'
import type { ChunkedObject, ObjectStore } from './object-store.ts'

/** An object as the store has it. */
export interface StoredObject {
  readonly name: string
  /** Absent if the object is missing, or cannot be read now. */
  readonly bytes: Uint8Array | undefined
  readonly found: Found
}

/** A command's use of a store whose setting has a place. Each failure of the store is `STORE_UNUSABLE`. */
export class CommandObjects {
  readonly location: string
  readonly #store: ClusterStore
  readonly #setting: StoreSetting
  /** A copy of the caller's signal without a listener limit, because each request in flight adds a listener. */
  readonly #signal: AbortSignal
  #firstAnswer: Promise<void> | undefined

  constructor(store: ClusterStore, setting: StoreSetting, signal: AbortSignal | undefined) {
    this.location = store.locationOf(setting.place!)
    this.#store = store
    this.#setting = setting
    this.#signal = AbortSignal.any(signal === undefined ? [] : [signal])
    setMaxListeners(0, this.#signal)
  }

  /** Returns the same as `TermObjects.describe`. */
  describe(name: string): string {
    return below(this.location, name)
  }

  list(folder: string): Promise<string[]> {
    return this.#send((objects, limit) => listAll(objects, folder, limit))
  }

  put(name: string, data: Uint8Array): Promise<void> {
    return this.#send((objects, limit) => objects.put(name, data, limit))
  }

  putChunks(name: string, object: ChunkedObject): Promise<void> {
    return this.#send((objects, limit) => putChunks(objects, name, object, limit))
  }

  /** Yields an object unchecked. It ends early if the object is missing or unreadable, and throws only if the whole store fails. */
  async *parts(name: string): AsyncGenerator<Uint8Array, void> {
    try {
      yield* this.#parts(name)
    } catch (error) {
      await this.#whyUnreadable(error)
    }
  }

  /** Checks a large value like `read`, but keeps none of its bytes. */
  async problemOfValue(name: string): Promise<Problem | undefined> {
    try {
      const found = await scan(this.#parts(name))
      if (found === undefined) return { problem: MISSING }
      return found.hash === valueOfObject(name)!.hash ? undefined : { problem: CHANGED }
    } catch (error) {
      return this.#whyUnreadable(error)
    }
  }

  delete(names: readonly string[]): Promise<void> {
    return this.#send((objects, limit) => objects.delete(names, limit))
  }

  /** Reads a page or a large value, and checks it. It throws only if the whole store fails. */
  async read(name: string): Promise<StoredObject> {
    const hash = valueOfObject(name)?.hash
    let bytes: Uint8Array | undefined
    try {
      bytes = await this.#send(
        (objects, limit) => objects.get(name, limit),
        hash === undefined ? REQUEST_MS : LIST_MS,
      )
    } catch (error) {
      return { name, bytes, found: await this.#whyUnreadable(error) }
    }
    if (bytes === undefined) return { name, bytes, found: { problem: MISSING } }
    const data = hash === undefined ? await decodeObject(name, bytes) : valueWith(hash, bytes)
    return { name, bytes, found: data === undefined ? { problem: CHANGED } : { data } }
  }

  /** Returns the same as `TermObjects.read`. */
  async find(name: string): Promise<Found> {
    return (await this.read(name)).found
  }

  /** Yields the objects in the order of their names, with up to `inFlight` reads at once. */
  async *readAll(names: readonly string[], inFlight: number): AsyncGenerator<StoredObject> {
    for (const [, read] of readAhead(names, inFlight, name => this.read(name))) yield await read
  }

  #parts(name: string): AsyncGenerator<Uint8Array, void> {
    return partsOf(range => this.#send((objects, limit) => getRange(objects, name, range, limit)))
  }

  /** Throws if the whole store fails. */
  async #whyUnreadable(error: unknown): Promise<Problem> {
    await this.#send((_, limit) => this.#store.at(this.#setting.place!).check(limit), ANSWER_MS)
    return unreadable((error as Error).cause ?? error)
  }

  /**
   * Sends a request to the store. The default timeout is that of a list, because a large value can take as
   * long.
   */
  async #send<T>(
    request: (objects: ObjectStore, limit: AbortSignal) => Promise<T>,
    timeoutMs = LIST_MS,
  ): Promise<T> {
    const store = this.#store
    try {
      await (this.#firstAnswer ??= store.request(ANSWER_MS, this.#signal, async limit =>
        store.at(this.#setting.place!).check(limit),
      ))
      return await store.request(timeoutMs, this.#signal, async limit =>
        request(store.open(this.#setting), limit),
      )
    } catch (error) {
      this.#signal.throwIfAborted()
      throw storeUnusable(store.urlOf(this.#setting.place!), error)
    }
  }
}

function valueWith(hash: string, bytes: Uint8Array): Buffer | undefined {
  if (createHash('sha256').update(bytes).digest('hex') !== hash) return undefined
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}
