// The choices about shelves, without I/O or records. Each kind keeps its next tasks in the ledger: its front.
// `surplus.ts` chooses the tasks beyond the front, except for `Pins`. `Demand` chooses the shelves that must
// return to refill it. The other files count shelved tasks, and index their names and deferred commands.

import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { keyFingerprint } from '../ledger/catalogue/fingerprints.ts'
import type { Shelf, ShelfSummary } from '../ledger/tasks/shelf.ts'
import type { Shelves } from '../ledger/shelves/shelves.ts'
import type { ReadyTasks } from '../ready/ready-tasks.ts'
import type { ShelfLimits } from './shelf-limits.ts'

/** A shelf with more keys is never urgent, because it would bring each key only a few tasks. */
const MAX_URGENT_KEYS = 32
/** New order keys overtake shelves. A shelf returns at the latest after this multiple of its tasks has run. */
const MAX_OVERTAKING = 4
/** How many shelves a key queue asks for at once. */
const MAX_AHEAD = 4

/** Decides which shelves must return, so that their kinds and keys do not run out of tasks. */
export class Demand {
  /** These return even if their kind has enough ready tasks: they are due, or a key is running out of tasks. */
  readonly urgent = new Set<Shelf>()
  readonly #shelves: Shelves
  readonly #ready: ReadyTasks
  readonly #limits: ShelfLimits
  /** How many tasks of each kind had ended when its last shelf returned. */
  readonly #endedBefore = new WeakMap<KindEntry, number>()
  #frontBytes: number

  constructor(shelves: Shelves, ready: ReadyTasks, limits: ShelfLimits) {
    this.#shelves = shelves
    this.#ready = ready
    this.#limits = limits
    this.#frontBytes = this.shareFront(new Set())
  }

  /** Many kinds with a backlog share the room for their fronts. Returns the size of each front. */
  shareFront(busy: ReadonlySet<KindEntry>): number {
    const kinds = new Set([...busy, ...this.#shelves.byKind.keys()]).size
    const { frontBytes, ledgerBytes } = this.#limits
    return (this.#frontBytes = Math.min(frontBytes, Math.max(frontBytes, ledgerBytes / 2) / kinds))
  }

  /** Requests the next shelves of each key that has few ready tasks left. */
  update(): void {
    const { shelfWaits, tracks, turns } = this.#ready
    for (const [kind, keys] of shelfWaits.touched) {
      if (!this.#shelves.byKind.has(kind)) continue
      const { kindQueue } = tracks.get(kind)!
      const stockBytes = this.#frontBytes / 2 / Math.max(1, turns.keysOf(kindQueue))
      for (const [key, hasStarted] of keys) {
        let [length, ahead] = [turns.lengthOf(kindQueue, key), 0]
        for (const row of this.#shelves.indexes.keys.all(keyFingerprint(kind, key))) {
          const shelf = this.#shelves.at(row)!
          const { count, lines } = shelf.summary
          if (length * averageOf(shelf.summary) >= stockBytes || ahead++ === MAX_AHEAD) break
          shelfWaits.add(shelf)
          // Hurry only for a key whose tasks are starting, and whose share of the front fits a task. Any
          // other shelf would go straight back to the store.
          const fits = lines <= MAX_URGENT_KEYS && averageOf(shelf.summary) <= stockBytes
          if (hasStarted && fits) this.urgent.add(shelf)
          length += count / lines
        }
      }
    }
    shelfWaits.touched.clear()
  }

  /** Returns the first wanted shelf of a kind that runs short of tasks. `isBusy` shelves cannot be chosen. */
  next(returning: ReadonlySet<Shelf>, isBusy: (shelf: Shelf) => boolean): Shelf | undefined {
    for (const [kind, wanted] of this.#ready.shelfWaits.wanted) {
      const [sample] = wanted
      if (!this.#isShort(kind, sample!.summary, returning)) continue
      let first: Shelf | undefined
      for (const shelf of wanted)
        if ((first === undefined || precedes(shelf, first)) && !isBusy(shelf)) first = shelf
      if (first === undefined) continue
      this.#endedBefore.set(kind, endedOf(kind))
      // The other kinds come first next time.
      this.#ready.shelfWaits.wanted.delete(kind)
      this.#ready.shelfWaits.wanted.set(kind, wanted)
      return first
    }
    return undefined
  }

  #isShort(kind: KindEntry, sample: ShelfSummary, returning: ReadonlySet<Shelf>): boolean {
    let bytes = this.#ready.tracks.get(kind)!.kindQueue.ready * averageOf(sample)
    for (const shelf of returning) if (shelf.kind === kind) bytes += shelf.summary.bytes
    if (!this.#endedBefore.has(kind)) this.#endedBefore.set(kind, endedOf(kind))
    const isOvertaken = endedOf(kind) - this.#endedBefore.get(kind)! >= MAX_OVERTAKING * sample.count
    return bytes < this.#frontBytes / 2 || isOvertaken
  }
}

function precedes({ summary: a }: Shelf, { summary: b }: Shelf): boolean {
  return a.priority === b.priority ? a.firstPlace < b.firstPlace : a.priority > b.priority
}

function averageOf({ bytes, count }: ShelfSummary): number {
  return bytes / count
}

function endedOf({ totals }: KindEntry): number {
  return totals.succeeded + totals.failed
}
