import { messageOf, sleep } from '@conclave/core'
import { limited } from '@conclave/recipes'
import type { Term } from '../store/duty.ts'
import { guardSweep } from '../store/restoring.ts'
import { isQueuedOwner } from '../tasks/value-owner.ts'
import { listAll } from './checked-store.ts'
import { LIST_MS, type ClusterStore } from './cluster-store.ts'
import { valueOfObject, VALUES } from './object-names.ts'
import type { PresentSetting } from './store-setting.ts'

export const SWEEP_MS = 60_000
/** Somebody may submit a job with the id of a removed job. So a decision to delete must not wait for a store that is down. */
const DECISION_MS = 10_000
const OWNERS_PER_DECISION = 500

/** What the leader needs of its node's large values. */
export interface SweptValues {
  /** Returns which of these owners the queues no longer know. */
  unusedOwners(owners: readonly string[]): Promise<readonly string[]>
  /** Resolves when the nodes keep the value as in a cluster without a store. */
  takeBack(owner: string, value: Uint8Array): Promise<void>
}

export interface ValueSweepParts {
  readonly term: Term
  readonly store: ClusterStore
  readonly values: SweptValues
  /** Resolves to those objects that stay, because the store is held. */
  readonly remove: (names: readonly string[], signal: AbortSignal) => Promise<ReadonlySet<string>>
  /** See `HeldObjects`. */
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
  /** The names of the objects, by owner. */
  #objects = new Map<string, string[]>()
  #listedAt: bigint | undefined

  /** `signal` aborts when the setting changes, or the term ends. */
  constructor(parts: ValueSweepParts, setting: PresentSetting, signal: AbortSignal) {
    this.#parts = parts
    this.#setting = setting
    this.#signal = signal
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
      await sleep(platform.clock, SWEEP_MS, this.#signal)
    }
  }

  async #list(): Promise<void> {
    const { term, store } = this.#parts
    const writtenAt = (await term.zk.exists(term.layout.storedValues))?.mzxid ?? 0n
    // An upload that ends after the store has begun to close does not touch the znode.
    if (writtenAt === this.#listedAt && this.#setting.isClosing !== true) return
    const names = await store.request(LIST_MS, this.#signal, limit =>
      listAll(store.open(this.#setting), VALUES, limit),
    )
    this.#objects = new Map()
    for (const name of names) {
      const owner = valueOfObject(name)?.owner
      if (owner === undefined) continue
      if (!this.#objects.has(owner)) this.#objects.set(owner, [])
      this.#objects.get(owner)!.push(name)
    }
    this.#listedAt = writtenAt
  }

  async #removeUnused(): Promise<void> {
    const { term, values } = this.#parts
    const { zk, layout } = term
    const owners = [...this.#objects.keys()]
    for (let at = 0; at < owners.length; at += OWNERS_PER_DECISION) {
      const some = owners.slice(at, at + OWNERS_PER_DECISION)
      const [queued, jobIds] = [some.filter(isQueuedOwner), some.filter(owner => !isQueuedOwner(owner))]
      const mayRemove = await guardSweep(zk, layout)
      // The queues may still be loading.
      const ended = queued.length === 0 ? [] : await values.unusedOwners(queued).catch(() => [])
      const jobs = await Promise.all(jobIds.map(id => zk.exists(layout.job(id))))
      const unused = [...ended, ...jobIds.filter((_, i) => jobs[i] === null)]
      const used = some.filter(owner => !unused.includes(owner))
      this.#parts.markUsed(used.flatMap(owner => this.#objects.get(owner)!))
      if (unused.length > 0 && (await mayRemove())) await this.#remove(unused)
    }
  }

  async #takeBack(): Promise<void> {
    const { store, values } = this.#parts
    await this.#removeUnused()
    const taken: string[] = []
    for (const [owner, names] of this.#objects) {
      for (const name of names) {
        const value = await store.request(LIST_MS, this.#signal, limit =>
          store.open(this.#setting).get(name, limit),
        )
        if (value !== undefined) await values.takeBack(owner, value)
      }
      if (taken.push(owner) === OWNERS_PER_DECISION) await this.#remove(taken.splice(0))
    }
    if (taken.length > 0) await this.#remove(taken)
  }

  async #remove(owners: readonly string[]): Promise<void> {
    const { term, remove } = this.#parts
    const names = owners.flatMap(owner => this.#objects.get(owner) ?? [])
    const limits = { timeoutMs: DECISION_MS, signal: this.#signal }
    const held = await limited(term.platform.clock, 'deleting large values', limits, limit =>
      remove(names, limit),
    )
    for (const owner of owners)
      if (!this.#objects.get(owner)?.some(name => held.has(name))) this.#objects.delete(owner)
  }
}
