// The `OutcomeArchive` looks for outcomes in the pages on the servers. It then asks `StoredOutcomes`, which
// uses the `VolumeReader`. The `Archivist` moves old pages to the store with the `VolumeWriter`.

import { NewerFormatError, onNextTurn } from '@conclave/core'
import { CHANGED, type Damage } from '../../../base/znodes/damage.ts'
import type { Term } from '../../../base/znodes/duty.ts'
import type { QueueLayout } from '../../../base/znodes/layout.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { Fold } from '../../ledger/fold.ts'
import {
  between,
  coversAny,
  firstAbove,
  lowerBound,
  type IdRanges,
} from '../../ledger/structures/id-ranges.ts'
import {
  readOutcomes,
  type Outcome,
  type OutcomePage,
  type PackedOutcomes,
} from '../../ledger/outcomes/outcome.ts'
import { LOST } from '../../model/lost.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import type { Located, StoredOutcomes } from './stored-outcomes.ts'
import { problemOf } from '../records/ledger-loader.ts'
import type { LedgerWriter } from '../records/ledger-writer.ts'

interface KnownPage {
  /** Sorted. For the page of an earlier leader it is loaded lazily, so a takeover reads no outcomes. */
  ids: Float64Array | undefined
  /** What the manifest tells about the ids. */
  readonly ranges?: IdRanges | undefined
  /** Only until the page is on the servers. */
  data: Buffer | undefined
  /** It lacks amendments, and stays only for the questions that have begun. */
  isRetired?: true
}

export interface FindOptions {
  /** Gets the outcomes so far, before the search waits for the store, and before it fails there. */
  readonly onPaged?: (found: ReadonlyMap<number, Outcome>) => void
  /** Whether the caller needs the outcomes of this bundle. Default: all. */
  readonly needs?: (located: Located) => boolean
}

/** Finds the outcomes that folds have packed into pages, on the servers and in the store. */
export class OutcomeArchive {
  /** The `Archivist` sets it. */
  stored: StoredOutcomes | undefined
  readonly #store: Pick<LedgerWriter, 'read'>
  readonly #layout: QueueLayout
  readonly #onDamage: ((damage: Damage) => void) | undefined
  readonly #pages = new Map<number, KnownPage>()
  readonly #readers = new Set<Promise<unknown>>()

  constructor(
    store: Pick<LedgerWriter, 'read'>,
    { layout }: Pick<Term, 'layout'>,
    inherited: readonly OutcomePage[],
    onDamage?: (damage: Damage) => void,
  ) {
    this.#store = store
    this.#layout = layout.queues
    this.#onDamage = onDamage
    for (const { number, ids } of inherited)
      this.#pages.set(number, { ids: undefined, ranges: ids, data: undefined })
  }

  add({ pages, obsolete }: Fold): void {
    this.addPages(pages.filter(({ outcomeIds }) => outcomeIds !== undefined))
    for (const number of obsolete) this.#pages.delete(number)
  }

  addPages(pages: readonly PackedOutcomes[]): void {
    for (const { number, data, outcomeIds } of pages) this.#pages.set(number, { ids: outcomeIds, data })
  }

  written({ pages }: Fold): void {
    for (const { number } of pages) if (this.#pages.has(number)) this.#pages.get(number)!.data = undefined
  }

  /** Later look-ups skip all other pages. */
  retireAllBut(pages: readonly OutcomePage[]): void {
    const kept = new Set(pages.map(({ number }) => number))
    for (const [number, page] of this.#pages) if (!kept.has(number)) page.isRetired = true
  }

  /** Whether the page may have one of these sorted ids. */
  mayHave(number: number, sorted: Float64Array): boolean {
    const page = this.#pages.get(number)
    return page !== undefined && mayHaveAny(page, sorted)
  }

  /** Keeps the present pages and volumes readable during the call, even if they move or merge. */
  reading<T>(question: () => Promise<T>): Promise<T> {
    const answer = question().finally(() => this.#readers.delete(answer))
    this.#readers.add(answer)
    return answer
  }

  /** Resolves when the questions that have begun are over. */
  async afterReaders(): Promise<void> {
    await Promise.allSettled(this.#readers)
  }

  /** Throws `StoreUnavailableError`. */
  find(
    ids: readonly TaskId[],
    { onPaged, needs = () => true }: FindOptions = {},
  ): Promise<Map<number, Outcome>> {
    return this.reading(async () => {
      const { stored } = this
      const volumes = stored?.volumes ?? []
      const found = await this.#findInPages(ids)
      onPaged?.(found)
      if (stored === undefined) return found
      const rest = Float64Array.from(ids.filter(id => !found.has(id))).sort()
      try {
        await stored.find(volumes, rest, needs, outcomes => {
          for (const outcome of outcomes) found.set(outcome.id, outcome)
        })
      } catch (error) {
        onPaged?.(found)
        throw error
      }
      return found
    })
  }

  /** Returns all outcomes of a page, or none if the page is gone. */
  read(number: number, onData: (data: Buffer, path: string) => void): Promise<readonly Outcome[]> {
    return this.#read(number, (data, path) => {
      onData(data, path)
      return readOutcomes(data, path)
    })
  }

  /** Returns a lower bound for the ids of a page that are above this id. */
  firstIdAbove(number: number, id = -Infinity): number {
    const { ids, ranges } = this.#pages.get(number) ?? {}
    if (ids !== undefined) return ids[lowerBound(ids, id + 1)] ?? Infinity
    return ranges === undefined ? id : firstAbove(ranges, id)
  }

  /**
   * Resolves to `undefined` if the page is gone or damaged. The outcomes of a damaged page count as expired.
   * Ending the term would not help, because the next leader reads the same.
   */
  async use<T>(number: number, decode: (data: Buffer, path: string) => T): Promise<T | undefined> {
    const path = this.#layout.page(number)
    const page = this.#pages.get(number)
    if (page === undefined) return undefined
    const unwritten = page.data
    if (unwritten !== undefined) {
      // A page that is still in memory needs no I/O, and the leader must get its turn between two pages.
      await new Promise<void>(onNextTurn)
      return decode(unwritten, path)
    }
    let result: T | undefined
    const problem = await problemOf(this.#store.read(path), data => (result = decode(data, path))).catch(
      (error: unknown) => {
        if (error instanceof NewerFormatError) return CHANGED
        throw error
      },
    )
    // A fold may have removed the page meanwhile.
    if (problem !== undefined && this.#pages.has(number))
      this.#onDamage?.({ path, problem, ...LOST.outcomes })
    return result
  }

  async #findInPages(ids: readonly TaskId[]): Promise<Map<number, Outcome>> {
    const [wanted, sorted] = [new Set(ids), Float64Array.from(ids).sort()]
    const found = new Map<number, Outcome>()
    const candidates = [...this.#pages]
      .filter(([, page]) => !page.isRetired && mayHaveAny(page, sorted))
      .reverse()
    await inParallel(candidates, async ([number]) => {
      if (wanted.size === 0) return
      for (const outcome of await this.#read(number, (data, path) => readOutcomes(data, path, wanted))) {
        found.set(outcome.id, outcome)
        wanted.delete(outcome.id)
      }
    })
    return found
  }

  async #read(
    number: number,
    decode: (data: Buffer, path: string) => ReturnType<typeof readOutcomes>,
  ): Promise<readonly Outcome[]> {
    const page = this.#pages.get(number)
    const { ids = [], outcomes = [] } = (await this.use(number, decode)) ?? {}
    if (page !== undefined) page.ids ??= Float64Array.from(ids).sort()
    return this.stored === undefined ? outcomes : outcomes.map(this.stored.amendments.apply)
  }
}

function mayHaveAny({ ids, ranges }: KnownPage, sorted: Float64Array): boolean {
  if (ids === undefined) return ranges === undefined || coversAny(ranges, sorted)
  return between(sorted, ids[0] ?? 0, ids.at(-1) ?? 0).some(id => ids[lowerBound(ids, id)] === id)
}
