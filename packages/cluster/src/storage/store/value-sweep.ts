import { messageOf, sleep } from '@conclave/core'
import { limited } from '@conclave/recipes'
import { STAMP_BYTES } from '../../base/tasks/job-stamp.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { listAll } from './checked-store.ts'
import { LIST_MS, type ClusterStore } from './cluster-store.ts'
import { valueOfObject, VALUES } from './object-names.ts'
import { getRange, partsOf, partsOfPresent } from './object-parts.ts'
import type { ByteRange } from './object-store.ts'
import type { PresentSetting } from './store-setting.ts'
import { UnusedValues, type ListedValue } from './unused-values.ts'

export const SWEEP_MS = 60_000
/** The delay before another sweep of a closing store. A sweep can leave values, for example while the queues load. */
const AGAIN_MS = 5_000
/** A decision to delete expires after this time, because a job that was submitted before 0.5.0 has no unique names for its values. */
const DECISION_MS = 10_000
const VALUES_PER_DECISION = 500

interface ValueObject extends ListedValue {
  readonly name: string
}

/** What the leader needs of its node's large values. */
export interface SweptValues {
  /** Returns which of these owners the queues no longer know. */
  unusedOwners(owners: readonly string[]): Promise<readonly string[]>
  /** Moves a value to the disks of the nodes, as in a cluster without a store. */
  takeBack(owner: string, value: AsyncIterable<Uint8Array>): Promise<void>
}

export interface ValueSweepParts {
  readonly term: Term
  readonly store: ClusterStore
  readonly values: SweptValues
  /** Deletes the objects that are due. Resolves to the others, which stay for snapshots of the servers. */
  readonly remove: (names: readonly string[], signal: AbortSignal) => Promise<ReadonlySet<string>>
  /** See `UnusedObjects`. */
  readonly markUsed: (names: readonly string[]) => void
}

/**
 * Deletes the large values of removed jobs and tasks from the store, and takes all others back from a closing store. It lists the
 * store again only after a writer has touched `layout.storedValues`.
 */
export class ValueSweep {
  readonly #parts: ValueSweepParts
  readonly #setting: PresentSetting
  readonly #signal: AbortSignal
  readonly #unused: UnusedValues<ValueObject>
  #objects = new Set<ValueObject>()
  /** The objects of a closing store that are unused, or that the nodes have taken back. */
  readonly #released = new Set<string>()
  #listedAt: bigint | undefined

  /** `signal` aborts when the setting changes, or the term ends. */
  constructor(parts: ValueSweepParts, setting: PresentSetting, signal: AbortSignal) {
    this.#parts = parts
    this.#setting = setting
    this.#signal = signal
    this.#unused = new UnusedValues({
      zk: parts.term.zk,
      layout: parts.term.layout,
      unusedOwners: owners => parts.values.unusedOwners(owners),
      readTail: object => this.#readTail(object),
    })
  }

  /** Rejects when the signal aborts. */
  async run(): Promise<void> {
    const { logger, platform } = this.#parts.term
    for (;;) {
      try {
        await this.#list()
        await (this.#setting.isClosing === true ? this.#takeBack() : this.#removeUnused())
      } catch (error) {
        this.#signal.throwIfAborted()
        logger.log('debug', 'the large values in the store are not swept', { reason: messageOf(error) })
      }
      const isAwaited = this.#setting.isClosing === true && this.#objects.size > 0
      await sleep(platform.clock, isAwaited ? AGAIN_MS : SWEEP_MS, this.#signal)
    }
  }

  async #list(): Promise<void> {
    const { term, store } = this.#parts
    const writtenAt = (await term.zk.exists(term.layout.storedValues))?.mzxid ?? 0n
    // A closing store is always listed, because an upload that ends during the close does not touch the znode.
    if (writtenAt === this.#listedAt && this.#setting.isClosing !== true) return
    const names = await store.request(LIST_MS, this.#signal, limit =>
      listAll(store.open(this.#setting), VALUES, limit),
    )
    this.#objects = new Set()
    for (const name of names) {
      const value = valueOfObject(name)
      if (value !== undefined && !this.#released.has(name)) this.#objects.add({ ...value, name })
    }
    this.#listedAt = writtenAt
  }

  /** Resolves to the objects that are known to be used. */
  async #removeUnused(): Promise<readonly ValueObject[]> {
    if (this.#objects.size === 0) return []
    const { used, unused, holds } = await this.#unused.among([...this.#objects])
    this.#parts.markUsed(used.map(({ name }) => name))
    for (let at = 0; at < unused.length && (await holds()); at += VALUES_PER_DECISION)
      await this.#remove(unused.slice(at, at + VALUES_PER_DECISION))
    return used
  }

  async #takeBack(): Promise<void> {
    const taken: ValueObject[] = []
    for (const object of await this.#removeUnused()) {
      const isPresent = (await this.#readRange(object, { offset: 0, bytes: 1 })) !== undefined
      if (isPresent)
        await this.#parts.values.takeBack(
          object.owner,
          partsOfPresent(range => this.#readRange(object, range)),
        )
      if (taken.push(object) === VALUES_PER_DECISION) await this.#remove(taken.splice(0))
    }
    if (taken.length > 0) await this.#remove(taken)
  }

  async #readTail(object: ValueObject): Promise<Uint8Array> {
    let tail = Buffer.alloc(0)
    for await (const part of partsOf(range => this.#readRange(object, range)))
      tail = Buffer.concat([tail, part.subarray(-STAMP_BYTES)]).subarray(-STAMP_BYTES)
    return tail
  }

  #readRange({ name }: ValueObject, range: ByteRange): Promise<Uint8Array | undefined> {
    const { store } = this.#parts
    return store.request(LIST_MS, this.#signal, limit =>
      getRange(store.open(this.#setting), name, range, limit),
    )
  }

  async #remove(objects: readonly ValueObject[]): Promise<void> {
    const { term, remove } = this.#parts
    const names = objects.map(({ name }) => name)
    const limits = { timeoutMs: DECISION_MS, signal: this.#signal }
    const held = await limited(term.platform.clock, 'deleting large values', limits, limit =>
      remove(names, limit),
    )
    const { isClosing = false } = this.#setting
    if (isClosing) for (const name of names) this.#released.add(name)
    for (const object of objects) if (isClosing || !held.has(object.name)) this.#objects.delete(object)
  }
}
