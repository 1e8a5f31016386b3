import { deferred, orAborted, sleep, type Clock } from '@conclave/core'
import { FIRST_SWEEP_MS, type TermStore } from '../../../storage/store/term-store.ts'
import { MISSING, unreadable } from '../../../base/znodes/damage.ts'
import type { Ledger } from '../../ledger/ledger.ts'
import { lossesOfObjects } from './named-objects.ts'
import type { QueueRepair } from './queue-repair.ts'
import { describeShelf } from '../cold/shelf-mover.ts'

/** The pause between two listings. It grows with the store, because S3 lists 1,000 objects per request. */
const EVERY = { ms: 60_000, objects: 5_000 }
/** Losses come in bursts. */
const GAP_MS = 1_000

export interface CensusParts {
  readonly ledger: Ledger
  readonly objects: TermStore
  readonly repair: QueueRepair
  readonly clock: Clock
  /** Aborts when the term ends. */
  readonly signal: AbortSignal
}

/** Reports unreadable objects and missing shelves, even before a queue needs them. */
export class ObjectCensus {
  readonly #parts: CensusParts
  readonly #unreadable = new Set<string>()
  /** The paths that the last list has lacked. */
  #missing: ReadonlySet<string> = new Set()
  #due = deferred()

  constructor(parts: CensusParts) {
    this.#parts = parts
    parts.objects.onChange(() => this.#reportUnreadable())
    this.#reportUnreadable()
  }

  /** A read has found damage, so other objects may be gone too. */
  suspect(path: string): void {
    if (!this.#missing.has(path)) this.#due.resolve()
  }

  /** Rejects when the term ends. */
  async run(): Promise<never> {
    const { clock, signal } = this.#parts
    for (let pauseMs = FIRST_SWEEP_MS; ;) {
      const timer = clock.setTimer(pauseMs, () => this.#due.resolve(), { unref: true })
      await orAborted(this.#due.promise, signal).finally(() => timer.cancel())
      this.#due = deferred()
      const listed = await this.#count()
      pauseMs = EVERY.ms * Math.max(1, listed / EVERY.objects)
      await sleep(clock, GAP_MS, signal)
    }
  }

  /** Resolves to the length of the list. */
  async #count(): Promise<number> {
    const { ledger, objects, repair } = this.#parts
    // Only a shelf that exists both before and after the listing must appear in it.
    const shelves = [...ledger.shelves.values()]
    // The node's report names a store that fails.
    const names = shelves.length === 0 ? [] : await objects.listPages().catch(() => undefined)
    if (names === undefined) return 0
    const [listed, missing] = [new Set(names), new Set<string>()]
    for (const shelf of shelves) {
      const path = objects.describe(shelf.summary.object)
      if (listed.has(shelf.summary.object)) repair.withdraw(path, ({ problem }) => problem === MISSING)
      else if (ledger.shelves.has(shelf)) {
        missing.add(path)
        repair.report({ path, problem: MISSING, ...describeShelf(shelf) })
      }
    }
    this.#missing = missing
    return names.length
  }

  #reportUnreadable(): void {
    const { ledger, objects, repair } = this.#parts
    for (const name of this.#unreadable) {
      if (objects.unreadable.has(name)) continue
      this.#unreadable.delete(name)
      repair.withdraw(objects.describe(name), ({ isUnreadable }) => isUnreadable === true)
    }
    const names = new Set([...objects.unreadable.keys()].filter(name => !this.#unreadable.has(name)))
    if (names.size === 0) return
    const problems = new Map([...names].map(name => [name, unreadable(objects.unreadable.get(name))]))
    for (const loss of lossesOfObjects(ledger, { names, isComplete: false }, problems)) {
      this.#unreadable.add(loss.path)
      repair.report({ ...loss, path: objects.describe(loss.path) })
    }
  }
}
