import { newGroup } from '../../admin/search/aggregate.ts'
import type { Cursor, Group, Position, Source, Topic } from '../../admin/search/source.ts'
import { hasName, hasState, matcherOf, overlaps, type Query } from '../../admin/search/task-matching.ts'
import type { SearchState } from '../../admin/search/task-views.ts'
import type { BundleEntry } from '../../archive/contents.ts'
import { firstAbove } from '../../ledger/structures/id-ranges.ts'
import { countOf, joinSummaries, scanOutcomes, type Summary } from '../../ledger/outcomes/outcome-summary.ts'
import type { Volume } from '../../ledger/outcomes/outcome-volumes.ts'
import type { Outcome, OutcomePage } from '../../ledger/outcomes/outcome.ts'
import type { OutcomeArchive } from '../outcomes/outcome-archive.ts'

/** Reading this many bundles costs no more than finding out which of them comes first. */
const FEW_BUNDLES = 2

/** Earlier searches have read these pages. A page never changes, so its summary stays true. */
const summaries = new WeakMap<OutcomePage, Summary>()

/** The sources of one search for outcomes. Use them within `OutcomeArchive.reading`. */
export class OutcomeSources {
  readonly #state: SearchState
  readonly #archive: OutcomeArchive
  readonly #query: Query & { readonly topic?: Topic }
  readonly #cursor: Cursor

  constructor(state: SearchState, archive: OutcomeArchive, query: Query & { topic?: Topic }, cursor: Cursor) {
    this.#state = state
    this.#archive = archive
    this.#query = query
    this.#cursor = cursor
  }

  all(): Source[] {
    const { ledger, ports } = this.#state
    const { from, isNewestFirst } = this.#cursor
    const { queue, filter } = this.#query
    const queues = queue === undefined ? filter.queues : [queue]
    const recent = [...ledger.outcomes.values()]
    const pages = ledger.outcomePages
      .filter(
        page =>
          page.expiresAtMs > ledger.archive.amendments.horizonAt(ports.now()) &&
          (page.queue === undefined || queues?.includes(page.queue) !== false),
      )
      .filter(page => !summaries.has(page) || this.#mayMatch(summaries.get(page)!))
    const volumes = this.#archive.stored?.volumes.filter(volume => this.#isInPeriod(volume)) ?? []
    return [
      { bound: from, scan: () => this.#add(recent) },
      ...(isNewestFirst ? [this.#newestOf(pages, from)] : pages.map(page => this.#page(page))),
      ...volumes.map(volume => ({
        bound: this.#boundOf(volume.lastMs, firstAbove(volume.ids, from.id)),
        scan: () => this.#partsOf(volume),
      })),
    ].filter(({ bound }) => bound.id < Infinity)
  }

  #page(page: OutcomePage): Source {
    const bound = this.#boundOf(0, this.#archive.firstIdAbove(page.number, this.#cursor.from.id))
    return { bound, scan: async () => this.#add(await this.#read(page)) }
  }

  /** The pages of one queue are in the order of their ends, so each page bounds the pages before it. */
  #newestOf(pages: readonly OutcomePage[], bound: Position): Source {
    const isWanted = (page: OutcomePage): boolean =>
      this.#cursor.wants(this.#boundOf(summaries.get(page)?.lastMs ?? bound.atMs, 0))
    const scan = async (): Promise<Source[]> => {
      const at = pages.findLastIndex(isWanted)
      if (at < 0) return []
      const outcomes = await this.#read(pages[at]!)
      // Outcomes without retention have pages of their own, which are out of order.
      const own = outcomes.filter(
        each => each.name.queue === this.#query.queue && each.expiresAtMs > each.endedAtMs,
      )
      const firstMs = own.reduce((least, { endedAtMs }) => Math.min(least, endedAtMs), bound.atMs)
      this.#add(outcomes)
      return [this.#newestOf(pages.slice(0, at), this.#boundOf(firstMs, 0))]
    }
    return { bound, scan }
  }

  #read(page: OutcomePage): Promise<readonly Outcome[]> {
    return this.#archive.read(page.number, (data, path) => {
      if (!summaries.has(page)) summaries.set(page, joinSummaries([scanOutcomes(data, path)]))
    })
  }

  /** Returns the bundles of a volume that may match, or the blocks of its index that lead to them. */
  async #partsOf(volume: Volume): Promise<Source[]> {
    const stored = this.#archive.stored!
    const { from, isNewestFirst } = this.#cursor
    const { key } = this.#query.filter
    const isCandidate = (bundle: BundleEntry): boolean =>
      stored.isKept(volume, bundle) && this.#mayMatch(bundle) && (isNewestFirst || bundle.lastId > from.id)
    const sourceOf = (bundle: BundleEntry, firstId: number): Source => ({
      bound: this.#boundOf(bundle.lastMs, firstId),
      bytes: bundle.bytes,
      summary: this.#summaryOf(bundle),
      scan: async () => this.#add(await stored.outcomes(volume, bundle)),
    })
    const { bundles, ids } = await stored.contents(volume)
    const needsIndex = key !== undefined && bundles.some(isCandidate)
    const matching = (needsIndex ? await stored.bundlesWithKey(volume, key) : bundles).filter(isCandidate)
    if (isNewestFirst || matching.length <= FEW_BUNDLES)
      return matching.map(each => sourceOf(each, each.firstId))
    // The ids of the bundles may overlap, so only the index tells which bundle has the next id.
    const unseen = new Set(matching.map(({ object }) => object))
    return ids
      .filter(({ last }) => last > from.id)
      .filter(({ first, last }) => matching.some(each => each.firstId <= last && each.lastId >= first))
      .map(block => ({
        bound: this.#boundOf(0, block.first),
        bytes: block.bytes,
        scan: async () =>
          [...((await stored.block(volume, block))?.firstsAbove(from.id) ?? [])]
            .filter(([at]) => unseen.delete(bundles[at]!.object))
            .map(([at, firstId]) => sourceOf(bundles[at]!, firstId)),
      }))
  }

  #add(outcomes: readonly Outcome[]): Source[] {
    this.#cursor.add(outcomes.filter(matcherOf(this.#state, this.#query)))
    return []
  }

  /** Returns the position just before some outcomes. Each order needs only one of the two arguments. */
  #boundOf(lastMs: number, firstId: number): Position {
    return this.#cursor.isNewestFirst
      ? { id: Number.MAX_SAFE_INTEGER, atMs: lastMs }
      : { id: firstId - 1, atMs: 0 }
  }

  #isInPeriod({ firstMs, lastMs }: Pick<Summary, 'firstMs' | 'lastMs'>): boolean {
    const leadMs = this.#state.ready.leadMs()
    const isListed = this.#cursor.isNewestFirst && firstMs > this.#cursor.from.atMs
    return !isListed && overlaps(this.#query.filter, firstMs - leadMs, lastMs - leadMs)
  }

  #mayMatch(summary: Summary): boolean {
    return (
      this.#isInPeriod(summary) &&
      (summary.hasExtras || !needsExtras(this.#query)) &&
      this.#countIn(summary) > 0
    )
  }

  /** The tallies answer a count if all their outcomes lie in the period, and none has expired. */
  #summaryOf(summary: BundleEntry): Group[] | undefined {
    if (this.#query.topic !== 'count' || needsExtras(this.#query)) return undefined
    if (this.#state.ledger.archive.amendments.mayTouch(summary)) return undefined
    const isWhole = [summary.firstMs, summary.lastMs].every(ms =>
      this.#isInPeriod({ firstMs: ms, lastMs: ms }),
    )
    const isKept = summary.firstExpiresAtMs > this.#state.ports.now()
    return isWhole && isKept ? [newGroup({ count: this.#countIn(summary) })] : undefined
  }

  #countIn({ tallies }: Summary): number {
    return countOf(
      tallies.filter(({ name, status }) => hasName(this.#query, name) && hasState(this.#query, status)),
    )
  }
}

function needsExtras({ filter }: Query): boolean {
  return (filter.key ?? filter.error ?? filter.errorPattern) !== undefined
}
