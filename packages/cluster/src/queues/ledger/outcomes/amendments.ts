import type { TaskId } from '../../../base/tasks/task-id.ts'
import { expiryOfOutcome } from './expiry.ts'
import { coversAny } from '../structures/id-ranges.ts'
import type { Summary } from './outcome-summary.ts'
import type { Outcome } from './outcome.ts'
import { joinChanges, type PeriodChange } from '../structures/period-change.ts'

/** `Amendments` as plain data. */
export interface StoredAmendments {
  readonly removed: readonly TaskId[]
  readonly retentions: readonly (readonly [queue: string, change: PeriodChange])[]
}

/**
 * The removals and the changes of retention that the packed outcomes lack. Each reader applies them, until
 * the `Amender` has rewritten the pages and the bundles.
 */
export class Amendments {
  /** Rises with each new amendment. */
  version = 0
  readonly #removed = new Set<TaskId>()
  readonly #retentions = new Map<string, PeriodChange>()
  #sorted: Float64Array | undefined

  get removals(): number {
    return this.#removed.size
  }

  get hasRetentions(): boolean {
    return this.#retentions.size > 0
  }

  get isEmpty(): boolean {
    return this.removals === 0 && !this.hasRetentions
  }

  /** Sorted. */
  get removedIds(): Float64Array {
    return (this.#sorted ??= Float64Array.from(this.#removed).sort())
  }

  remove(id: TaskId): void {
    this.#removed.add(id)
    this.#sorted = undefined
    this.version++
  }

  changeRetention(queue: string, change: PeriodChange): void {
    this.#retentions.set(queue, joinChanges(this.#retentions.get(queue), change))
    this.version++
  }

  /** A removed outcome counts as expired. Returns the same object if nothing changes. */
  readonly apply = (outcome: Outcome): Outcome => {
    if (this.isEmpty) return outcome
    const expiresAtMs = this.#removed.has(outcome.id)
      ? 0
      : expiryOfOutcome(outcome, this.#retentions.get(outcome.name.queue))
    return expiresAtMs === outcome.expiresAtMs ? outcome : { ...outcome, expiresAtMs }
  }

  /** A whole page, bundle or volume has expired only if its stored time is not after the returned time. */
  horizonAt(nowMs: number): number {
    let atMs = nowMs
    for (const { firstAtMs } of this.#retentions.values()) atMs = Math.min(atMs, firstAtMs)
    return atMs
  }

  /** `undefined` stands for any queue. */
  changesRetentionOf(queue: string | undefined): boolean {
    return queue === undefined ? this.hasRetentions : this.#retentions.has(queue)
  }

  /** Whether the summary of these outcomes may be outdated. */
  mayTouch({
    tallies,
    firstId,
    lastId,
  }: Summary & { readonly firstId: number; readonly lastId: number }): boolean {
    return (
      coversAny([[firstId, lastId]], this.removedIds) ||
      tallies.some(({ name }) => this.changesRetentionOf(name.queue))
    )
  }

  store(): StoredAmendments {
    return { removed: [...this.#removed], retentions: [...this.#retentions] }
  }

  restore({ removed, retentions }: StoredAmendments): void {
    for (const id of removed) this.remove(id)
    for (const [queue, change] of retentions) this.changeRetention(queue, change)
  }

  /** Forgets what `store` has returned, because all packed outcomes have it. */
  settle({ removed, retentions }: StoredAmendments): void {
    for (const id of removed) this.#removed.delete(id)
    this.#sorted = undefined
    for (const [queue, change] of retentions)
      if (this.#retentions.get(queue) === change) this.#retentions.delete(queue)
  }
}
