import { MAX_LIST_BYTES } from '../inspection.ts'
import type { Outcome } from '../../ledger/outcome.ts'
import type { Search } from '../../model/questions.ts'

/** A place in a list of ended tasks. */
export interface Position {
  readonly id: number
  readonly endedAtMs: number
}

/** Gathers one page of a list from outcomes that arrive in any order. */
export class EndedPage {
  outcomes: Outcome[] = []
  /** The page begins behind this position. */
  readonly from: Position | undefined
  /** The first outcome behind the page, so far. */
  end: Position | undefined
  /** Set if the search has stopped here, although the page is not full. */
  cutAt: Position | undefined
  readonly #search: Search
  readonly #isMatch: (outcome: Outcome) => boolean

  constructor(search: Search, isMatch: (outcome: Outcome) => boolean) {
    const { after, afterMs = 0 } = search
    this.from = after === undefined ? undefined : { id: after, endedAtMs: afterMs }
    this.#search = search
    this.#isMatch = isMatch
  }

  /** Where the next page begins, if there is one. */
  get next(): Position | undefined {
    return this.cutAt ?? (this.end && this.outcomes.at(-1))
  }

  compare(a: Position, b: Position): number {
    return this.#search.isNewestFirst === true ? b.endedAtMs - a.endedAtMs || b.id - a.id : a.id - b.id
  }

  isBehindStart(position: Position): boolean {
    return this.from === undefined || this.compare(position, this.from) > 0
  }

  isBeforeEnd(position: Position): boolean {
    return this.end === undefined || this.compare(position, this.end) < 0
  }

  gather(outcomes: Iterable<Outcome>): void {
    const found = this.outcomes
    for (const outcome of outcomes)
      if (this.isBehindStart(outcome) && this.isBeforeEnd(outcome) && this.#isMatch(outcome))
        found.push(outcome)
    let bytes = 0
    const count = found
      .sort((a, b) => this.compare(a, b))
      .findIndex((each, at) => at === this.#search.limit || (bytes += bytesOf(each)) > MAX_LIST_BYTES)
    if (count > 0) this.end = found.splice(count)[0]
  }

  /** Ends the page here, because outcomes behind this position may be missing. */
  cut(position: Position): void {
    const sure = this.outcomes.filter(outcome => this.compare(outcome, position) <= 0)
    if (this.end !== undefined && sure.length === this.outcomes.length) return
    this.outcomes = sure
    this.cutAt = position
  }
}

function bytesOf({ value, flow }: Outcome): number {
  return value.length + (flow?.input?.length ?? 0)
}
