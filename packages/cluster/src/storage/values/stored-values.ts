import { createHash } from 'node:crypto'
import type { ZooKeeper } from '@conclave/client'
import { messageOf, orAborted } from '@conclave/core'
import { listAll } from '../store/checked-store.ts'
import { REQUEST_MS, type ClusterStore } from '../store/cluster-store.ts'
import { SET_ASIDE, setAsideOf, valueObjectOf, VALUES } from '../store/object-names.ts'
import {
  getRange,
  partsOf,
  partsOfPresent,
  putChunks,
  scan,
  type RangeReader,
} from '../store/object-parts.ts'
import type { ObjectStore } from '../store/object-store.ts'
import { StoreHistory } from '../store/store-history.ts'
import { storeUnusable } from '../store/store-errors.ts'
import type { PresentSetting } from '../store/store-setting.ts'
import { below } from '../store/store-url.ts'
import { CHANGED, MISSING } from '../../base/znodes/damage.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { within } from '../../base/znodes/within.ts'
import { splitName, type ValueFiles } from './value-files.ts'
import type { ValueKey, ValueReference } from './value-reference.ts'

/** A value that the store has not taken in this time goes to the disks of the nodes. A large value gets more time. */
export const PUT_MS = 5_000
const BYTES_PER_MS = 2_000
/** After a failed upload, new values go straight to the disks for this long. */
export const REST_MS = 30_000
/** A process that writes values claims the place at most this often. */
const CLAIM_MS = 10_000

export type Chunks = () => Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/** `problem`: the store does not have the value. `trouble`: the store may have the value. No field: the cluster has no store. */
export interface StoredValue {
  readonly parts?: ReturnType<Chunks>
  readonly problem?: string
  readonly trouble?: string
}

interface FoundValue {
  readonly hash: string
  readonly parts: ReturnType<Chunks>
}

/** A process's large values in the cluster's store. The leader deletes them: see `ValueSweep`. */
export class StoredValues {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #store: ClusterStore
  readonly #history: StoreHistory
  #claim: { readonly untilMs: number; readonly done: Promise<void> } | undefined
  #restsUntilMs = -Infinity
  /** The values of this host that the store has, for one version of the setting. */
  #known = { version: -1, names: new Set<string>() }

  constructor(zk: ZooKeeper, layout: ClusterLayout, store: ClusterStore) {
    this.#zk = zk
    this.#layout = layout
    this.#store = store
    this.#history = new StoreHistory({ zk, layout }, store)
  }

  /** Puts a value into the store. Calls `elsewhere` if the cluster has no store, or if this process cannot use it now. */
  async keep(
    owner: string,
    chunks: Chunks,
    elsewhere: () => Promise<ValueReference>,
    signal?: AbortSignal,
  ): Promise<ValueReference> {
    const isResting = this.#zk.platform.clock.nowMs() < this.#restsUntilMs
    const key = isResting ? undefined : await this.#put(owner, chunks, signal)
    if (key !== undefined) return { ...key, places: [] }
    try {
      return await elsewhere()
    } catch (error) {
      const lateKey = isResting ? await this.#put(owner, chunks, signal) : undefined
      if (lateKey === undefined) throw error
      return { ...lateKey, places: [] }
    }
  }

  /** Reads a value with one request. Rejects only if the signal aborts, or the connection closes. */
  get(owner: string, { hash, bytes }: ValueKey, signal?: AbortSignal): Promise<StoredValue> {
    return this.#find(owner, hash, signal, async (objects, name) => {
      const timeoutMs = REQUEST_MS + bytes / BYTES_PER_MS
      const data = await this.#store.request(timeoutMs, signal, limit => objects.get(name, limit))
      return data && { hash: hashOf(data), parts: [data] }
    })
  }

  /**
   * Like `get`, but holds only one part at a time in memory. A value of several parts is read twice: first to
   * check its hash, and then by `parts`. The second read can fail.
   */
  stream(owner: string, { hash }: Pick<ValueKey, 'hash'>, signal?: AbortSignal): Promise<StoredValue> {
    return this.#find(owner, hash, signal, async (objects, name, location) => {
      const read: RangeReader = range =>
        this.#store.request(REQUEST_MS + range.bytes / BYTES_PER_MS, signal, limit =>
          getRange(objects, name, range, limit),
        )
      const readAgain = async function* (): AsyncGenerator<Uint8Array> {
        try {
          yield* partsOfPresent(read)
        } catch (error) {
          signal?.throwIfAborted()
          throw storeUnusable(location, error)
        }
      }
      const found = await scan(partsOf(read))
      return found && { hash: found.hash, parts: found.whole === undefined ? readAgain() : [found.whole] }
    })
  }

  /**
   * Returns the values of a host that the store lacks, so that only the nodes' disks have them. With `uploads`, it
   * first tries to upload them.
   */
  async onlyOnDisks(
    files: ValueFiles,
    { uploads, except }: { readonly uploads: boolean; readonly except?: ReadonlySet<string> },
  ): Promise<readonly string[]> {
    const store = this.#store
    const names = (await files.names()).filter(name => except?.has(name) !== true)
    const setting = names.length === 0 ? undefined : await this.#openSetting().catch(() => undefined)
    if (setting === undefined) return names
    const before = this.#known.version === setting.version ? this.#known.names : undefined
    const known = new Set(names.filter(name => before?.has(name)))
    this.#known = { version: setting.version, names: known }
    const unknown = (): readonly string[] => names.filter(name => !known.has(name))
    if (unknown().length === 0) return []
    const listed = await store
      .request(uploads ? REQUEST_MS : PUT_MS, undefined, limit =>
        Promise.all([VALUES, SET_ASIDE].map(folder => listAll(store.open(setting), folder, limit))),
      )
      .catch(() => undefined)
    if (listed === undefined) return unknown()
    const objects = new Set(listed.flat())
    for (const name of unknown()) {
      const { jobId, hash } = splitName(name)
      const object = valueObjectOf(jobId, hash)
      // Treat an object with a copy in `SET_ASIDE` as missing. It is damaged, and a repair leaves the damaged object in
      // place.
      if (objects.has(object) && !objects.has(setAsideOf(object))) known.add(name)
    }
    for (const name of uploads ? unknown() : []) {
      const { jobId, hash } = splitName(name)
      if ((await files.check(jobId, hash)) !== 'intact') continue
      if ((await this.#put(jobId, () => files.chunks(jobId, hash), undefined)) === undefined) break
      known.add(name)
    }
    return unknown()
  }

  async #find(
    owner: string,
    hash: string,
    signal: AbortSignal | undefined,
    read: (objects: ObjectStore, name: string, location: string) => Promise<FoundValue | undefined>,
  ): Promise<StoredValue> {
    const store = this.#store
    const name = valueObjectOf(owner, hash)
    try {
      const setting = await store.read(signal)
      if (setting?.place === undefined) return {}
      const location = store.locationOf(setting.place)
      const found = await read(store.open(setting), name, location)
      store.meter.noteValue(name, undefined)
      if (found?.hash === hash) return { parts: found.parts }
      return { problem: `${below(location, name)} ${found === undefined ? MISSING : CHANGED}` }
    } catch (error) {
      signal?.throwIfAborted()
      store.signal.throwIfAborted()
      store.meter.noteValue(name, messageOf(error))
      return { trouble: messageOf(error) }
    }
  }

  async #put(owner: string, chunks: Chunks, signal: AbortSignal | undefined): Promise<ValueKey | undefined> {
    const store = this.#store
    try {
      const setting = await this.#claimedSetting(signal)
      if (setting === undefined) return undefined
      const { hash, bytes, whole } = (await scan(chunks())) ?? (await scan([Buffer.alloc(0)]))!
      const [objects, name] = [store.open(setting), valueObjectOf(owner, hash)]
      await store.request(PUT_MS + bytes / BYTES_PER_MS, signal, limit =>
        whole === undefined
          ? putChunks(objects, name, { bytes, chunks: chunks() }, limit)
          : objects.put(name, whole, limit),
      )
      this.#restsUntilMs = -Infinity
      return (await this.#announce(name, setting, signal)) ? { hash, bytes } : undefined
    } catch {
      signal?.throwIfAborted()
      this.#restsUntilMs = this.#zk.platform.clock.nowMs() + REST_MS
      return undefined
    }
  }

  /** Tells the leader of a new value. Fails if the setting has changed, because a move of the store may have missed the value. */
  #announce(name: string, { version }: PresentSetting, signal: AbortSignal | undefined): Promise<boolean> {
    const zk = this.#zk
    const { store, storedValues } = this.#layout
    const announce = async (): Promise<boolean> => {
      if ((await zk.exists(storedValues)) === null) await zk.ensurePath(storedValues)
      await zk.multi([
        { op: 'check', path: store, expectedVersion: version },
        { op: 'setData', path: storedValues, data: Buffer.from(name) },
      ])
      return true
    }
    return this.#soon(announce, signal).catch(() => false)
  }

  /**
   * Like `#openSetting`, but claims the place first. A copy of the cluster must not write to the place of its original,
   * whose leader would sweep the value.
   */
  async #claimedSetting(signal: AbortSignal | undefined): Promise<PresentSetting | undefined> {
    const setting = await this.#openSetting(signal)
    if (setting === undefined) return undefined
    const claim = async (limit: AbortSignal): Promise<void> => {
      if ((await this.#history.claim(setting, limit)).state === 'lost')
        await this.#history.leave(setting, limit)
    }
    const nowMs = this.#store.clock.nowMs()
    if (nowMs >= (this.#claim?.untilMs ?? -Infinity)) {
      this.#claim = { untilMs: nowMs + CLAIM_MS, done: this.#soon(claim, undefined) }
      this.#claim.done.catch(() => (this.#claim = undefined))
    }
    await orAborted(this.#claim!.done, signal)
    return this.#openSetting(signal)
  }

  /** Resolves to `undefined` if no value may move to the store now. */
  #openSetting(signal?: AbortSignal): Promise<PresentSetting | undefined> {
    return this.#soon(async limit => {
      const setting = await this.#store.read(limit)
      if (setting?.place === undefined || setting.isCopied || setting.isClosing === true) return undefined
      return setting
    }, signal)
  }

  /** Limits the wait for the servers, because the value can still go to the disks of the nodes. */
  #soon<T>(ask: (limit: AbortSignal) => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    return within(this.#zk.platform.clock, 'a request to the servers', { timeoutMs: PUT_MS, signal }, ask)
  }
}

export async function concat(chunks: ReturnType<Chunks>): Promise<Buffer> {
  const all: Uint8Array[] = []
  for await (const chunk of chunks) all.push(chunk)
  return Buffer.concat(all)
}

export function hashOf(value: Uint8Array): string {
  return createHash('sha256').update(value).digest('hex')
}
