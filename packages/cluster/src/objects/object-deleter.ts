import { applyFenced } from '../store/apply-fenced.ts'
import type { Term } from '../store/duty.ts'
import { awaitBackups } from '../store/restoring.ts'
import { REQUEST_MS, type ClusterStore } from './cluster-store.ts'
import { HoldKeeper } from './hold-keeper.ts'
import type { Retries } from './retries.ts'
import type { PresentSetting } from './store-setting.ts'

/** S3 deletes this many objects in one request. */
const DELETES_PER_REQUEST = 1_000

export interface DeleterParts {
  readonly term: Term
  readonly store: ClusterStore
  readonly retries: Retries
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
  /** Resolves when all objects are in the cluster's own place. During a move, the copy would bring deleted objects back. */
  readonly untilSettled: (signal: AbortSignal) => Promise<PresentSetting>
  readonly onDeleted: () => void
}

/** All deletes of the leader pass through here. The decision to delete must come before the call. */
export class ObjectDeleter {
  readonly #parts: DeleterParts
  readonly #holds: HoldKeeper
  readonly #unnamed: string[] = []
  #isDeleting = false

  constructor(parts: DeleterParts) {
    this.#parts = parts
    this.#holds = new HoldKeeper(parts.term, parts.store, names => this.removePages(names), parts.signal)
  }

  markUsed(names: Iterable<string>): void {
    this.#holds.markUsed(names)
  }

  /** Call this when the hold or the setting has changed. */
  review(): void {
    this.#holds.review()
  }

  removePages(names: readonly string[]): void {
    const { term, signal, onDeleted } = this.#parts
    for (const name of names) this.#unnamed.push(name)
    if (this.#isDeleting || this.#unnamed.length === 0) return
    this.#isDeleting = true
    const drain = async (): Promise<void> => {
      while (this.#unnamed.length > 0) await this.#delete(this.#unnamed.splice(0), signal)
      this.#isDeleting = false
      onDeleted()
    }
    drain().catch((error: unknown) => {
      if (!signal.aborted) term.onFailure(error)
    })
  }

  /** Resolves to the objects that stay. */
  async removeValues(names: readonly string[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const held = await this.#delete(names, signal)
    this.#parts.onDeleted()
    return held
  }

  async #delete(names: readonly string[], signal: AbortSignal): Promise<ReadonlySet<string>> {
    const held = new Set(names)
    const { term, store, retries, untilSettled } = this.#parts
    const { zk, layout, lease } = term
    for (let at = 0; at < names.length; at += DELETES_PER_REQUEST) {
      const some = names.slice(at, at + DELETES_PER_REQUEST)
      await retries.run(async () => {
        const setting = await untilSettled(signal)
        await applyFenced(zk, lease.check, [])
        await awaitBackups(zk, layout, signal)
        const due = await this.#holds.screen(some, setting, signal)
        if (due.length > 0)
          await store.request(REQUEST_MS, signal, limit => store.open(setting).delete(due, limit))
        for (const name of due) held.delete(name)
      }, signal)
    }
    return held
  }
}
