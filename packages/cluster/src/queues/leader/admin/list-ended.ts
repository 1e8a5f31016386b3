import { EndedPage } from '../../admin/search/ended-page.ts'
import { countBySummary, isOfQuery, mayMatch, type Query } from '../../admin/search/ended-query.ts'
import type { Inspection } from '../../admin/inspection.ts'
import { matches, subjectOfOutcome, type Subject } from '../../admin/search/task-matching.ts'
import { joinSummaries, scanOutcomes, type Summary } from '../../ledger/outcome-summary.ts'
import type { Outcome, OutcomePage } from '../../ledger/outcome.ts'
import type { TaskView, TaskViews } from '../../model/messages.ts'
import type { Search } from '../../model/questions.ts'
import { isNarrow } from '../../model/task-filter.ts'
import { StoredSearch } from './stored-search.ts'
import type { OutcomeArchive } from '../outcomes/outcome-archive.ts'

/** How many objects one request for a list reads. */
const READS_PER_LIST = 16

/** Searches the retained outcomes. It reads one page at a time, so the leader does its other work in between. */
export class EndedTasks {
  readonly #inspection: Inspection
  readonly #archive: OutcomeArchive
  /** What a search has learned about a page, so that later searches can leave it out. */
  readonly #summaries = new WeakMap<OutcomePage, Summary>()

  constructor(inspection: Inspection, archive: OutcomeArchive) {
    this.#inspection = inspection
    this.#archive = archive
  }

  /** Lists outcomes in the order of their ids, or those that have ended last. Throws `StoreUnavailableError`. */
  list(search: Search): Promise<TaskViews> {
    const { queue, isNewestFirst = false } = search
    return this.#archive.reading(async () => {
      const found = new EndedPage(search, outcome => this.#isMatch(search, outcome))
      const [pages, stored] = [this.#pagesFor(search), this.#storedSearch(search)]
      found.gather(this.#inspection.recentOutcomes)
      await (isNewestFirst ? this.#gatherNewest(found, pages, queue) : this.#gatherByIds(found, pages))
      // Only `findByKey` searches all queues. It cannot continue, and each bundle that it reads has its key.
      await stored?.fill(found, isNewestFirst, queue === undefined ? Infinity : READS_PER_LIST)
      const { outcomes, next, cutAt } = found
      const views = outcomes.flatMap(each => this.#viewOf(each))
      return { views, next: next?.id, nextAtMs: next?.endedAtMs, ...(cutAt && { isCut: true }) }
    })
  }

  /** Visits all matching outcomes, in no order. Throws `StoreUnavailableError`. */
  visit(query: Query, visit: (subject: Subject) => void): Promise<void> {
    return this.#scan(query, outcome => visit(subjectOfOutcome(outcome, this.#inspection.leadMs)))
  }

  /** Throws `StoreUnavailableError`. */
  async count(query: Query): Promise<number> {
    const inspection = this.#inspection
    let count = 0
    const takeWhole = (summary: Summary): boolean => {
      const isKept = inspection.isKept({ expiresAtMs: summary.firstExpiresAtMs })
      const known = isKept ? countBySummary(query, summary, inspection.leadMs) : undefined
      count += known ?? 0
      return known !== undefined
    }
    await this.#scan(query, () => count++, takeWhole)
    return count
  }

  async #gatherNewest(
    found: EndedPage,
    pages: readonly OutcomePage[],
    queue: string | undefined,
  ): Promise<void> {
    for (const page of pages.toReversed()) {
      const { firstMs = -Infinity, lastMs = Infinity } = this.#summaries.get(page) ?? {}
      const { from, end } = found
      if ((from && firstMs > from.endedAtMs) || (end && lastMs < end.endedAtMs)) continue
      const outcomes = await this.#read(page)
      found.gather(outcomes)
      // The pages of one queue are in the order of their ends.
      const endMs = found.end?.endedAtMs ?? 0
      if (outcomes.some(({ name, endedAtMs }) => name.queue === queue && endedAtMs < endMs)) return
    }
  }

  async #gatherByIds(found: EndedPage, pages: readonly OutcomePage[]): Promise<void> {
    const bounded = pages.map(page => ({ page, id: this.#archive.firstIdAbove(page.number, found.from?.id) }))
    for (const { page, id } of bounded.sort((a, b) => Number(a.id > b.id) - Number(a.id < b.id)))
      if (id < (found.end?.id ?? Infinity)) found.gather(await this.#read(page))
  }

  /** It does not read a bundle that `takeWhole` accepts. */
  #scan(
    query: Query,
    visit: (outcome: Outcome) => void,
    takeWhole?: (summary: Summary) => boolean,
  ): Promise<void> {
    const gather = (outcomes: Iterable<Outcome>): void => {
      for (const outcome of outcomes) if (this.#isMatch(query, outcome)) visit(outcome)
    }
    return this.#archive.reading(async () => {
      const [pages, stored] = [this.#pagesFor(query), this.#storedSearch(query)]
      gather(this.#inspection.recentOutcomes)
      for (const page of pages) gather(await this.#read(page))
      await stored?.scan(gather, takeWhole)
    })
  }

  #storedSearch(query: Query): StoredSearch | undefined {
    const { stored } = this.#archive
    return stored && new StoredSearch(stored, query, this.#inspection.leadMs)
  }

  #isMatch(query: Query, outcome: Outcome): boolean {
    if (!isOfQuery(query, outcome) || !this.#inspection.isKept(outcome)) return false
    return (
      !isNarrow(query.filter) || matches(query.filter, subjectOfOutcome(outcome, this.#inspection.leadMs))
    )
  }

  #viewOf(outcome: Outcome): TaskView[] {
    const view = this.#inspection.viewOfOutcome(outcome)
    return view === undefined ? [] : [{ ...view, journal: undefined, history: undefined }]
  }

  #pagesFor(query: Query): OutcomePage[] {
    const { queue } = query
    const { leadMs, outcomePages } = this.#inspection
    return outcomePages.filter(page => {
      if (!this.#inspection.isKept(page) || (queue !== undefined && (page.queue ?? queue) !== queue))
        return false
      const summary = this.#summaries.get(page)
      return summary === undefined || mayMatch(query, summary, leadMs)
    })
  }

  #read(page: OutcomePage): Promise<readonly Outcome[]> {
    const onData = (data: Buffer, path: string): void => {
      if (!this.#summaries.has(page)) this.#summaries.set(page, joinSummaries([scanOutcomes(data, path)]))
    }
    return this.#archive.read(page.number, onData)
  }
}
