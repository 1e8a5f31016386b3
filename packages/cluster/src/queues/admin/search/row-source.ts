// Finds the rows of the ledger in the order of their places. Each page is sorted by place, so merging the
// pages needs no index that adds and ends would have to keep. The size of a fold bounds the number of the
// tasks that are in no page.

import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import type { Page } from '../../ledger/structures/page.ts'
import { isTask } from '../../ledger/tasks/task-table.ts'
import type { Search } from '../../model/questions.ts'
import { LIVE_STATES, statesOf } from '../../model/task-filter.ts'
import { heapPush, heapRemove, heapUpdate, type HeapOrder } from '../../ready/indexed-heap.ts'
import type { Phase } from '../../ready/ready-tasks.ts'
import { countShelved, type ShelvedCounts } from '../../shelf/shelf-counts.ts'
import type { Cursor, Position, Source } from './source.ts'
import { hasName, hasState, matcherOf, overlaps, type Query } from './task-matching.ts'
import { STATES, type LiveState, type SearchState } from './task-views.ts'

/** One slice visits this many rows of pages, which takes a few milliseconds. */
export const SLICE_ROWS = 20_000
/** One slice returns at most this many matches. */
const SLICE_MATCHES = 4_096
/** Reading an error of this size costs as much as visiting a row. */
const ERROR_BYTES_PER_ROW = 32

/** What the tasks of a page have in common. It stays true, because a task that changes leaves its page. */
interface Summary {
  readonly kinds: Set<KindEntry>
  firstMs: number
  lastMs: number
  hasDead: boolean
  hasLive: boolean
  hasKeys: boolean
  hasErrors: boolean
}

/** The next row of a page. */
interface PageHead {
  readonly page: Page
  at: number
  rank: number
  index: number
}

const BY_RANK: HeapOrder<PageHead> = {
  precedes: (a, b) => a.rank < b.rank,
  indexOf: ({ index }) => index,
  setIndex: (head, index) => void (head.index = index),
}

const summaries = new WeakMap<Page, Summary>()

/** The rows of the ledger. Each scan visits one slice of them. */
export class RowSource implements Source {
  bound: Position
  /** How many matches the scans have found. */
  found = 0
  readonly #state: SearchState
  readonly #search: Query & Search
  readonly #cursor: Cursor

  constructor(state: SearchState, query: Query & { readonly limit?: number }, cursor: Cursor) {
    const limit = Math.min(SLICE_MATCHES, (query.limit ?? Infinity) + 1)
    this.bound = cursor.from
    this.#state = state
    this.#search = { ...query, isNewestFirst: cursor.isNewestFirst, limit }
    this.#cursor = cursor
  }

  scan(): Source[] {
    const { rows, next } = nextSlice(this.#state, this.#search, this.bound.id)
    this.#cursor.add(rows)
    this.found += rows.length
    this.bound = { id: next, atMs: 0 }
    return Number.isFinite(next) ? [this] : []
  }
}

/** Returns the next matches, if any, and the place that the scan has reached: infinite at the end. */
function nextSlice(state: SearchState, search: Search, after: number): { rows: Row[]; next: number } {
  const { tasks } = state
  const { filter, limit } = search
  const sign = search.isNewestFirst === true ? -1 : 1
  const rankOf = (row: Row): number => sign * tasks.placeOf(row)
  const from = sign * after
  const isMatch = matcherOf(state, search)
  const readsErrors = (filter.error ?? filter.errorPattern) !== undefined
  /** Returns `false` at the end of the page. */
  const skipGone = (head: PageHead): boolean => {
    const { rows } = head.page
    while (rows[head.at] === NONE) head.at += sign
    if (rows[head.at] !== undefined) head.rank = rankOf(rows[head.at]!)
    return rows[head.at] !== undefined
  }

  const heap: PageHead[] = []
  for (const page of pagesFor(state, search)) {
    const above = firstAbove(state, page, sign > 0 ? from : -from - 1)
    const head = { page, at: sign > 0 ? above : above - 1, rank: 0, index: 0 }
    if (skipGone(head)) heapPush(heap, BY_RANK, head)
  }
  let rows: Row[] = []
  for (let work = 0; heap.length > 0 && rows.length <= limit && work < SLICE_ROWS; work++) {
    const head = heap[0]!
    const row = head.page.rows[head.at]!
    if (isMatch(row)) rows.push(row)
    if (readsErrors) work += errorBytesOf(state, row) / ERROR_BYTES_PER_ROW
    head.at += sign
    if (skipGone(head)) heapUpdate(heap, BY_RANK, head)
    else heapRemove(heap, BY_RANK, head)
  }

  // All rows of pages below this rank have been visited.
  let end = heap[0]?.rank ?? Infinity
  const keepFirst = (): void => {
    rows = [...new Set(rows)].sort((a, b) => rankOf(a) - rankOf(b))
    if (rows.length > limit) end = rankOf(rows.splice(limit)[0]!)
  }
  const { loose } = tasks
  for (let at = sign > 0 ? 0 : loose.length - 1; at >= 0 && at < loose.length; at += sign) {
    const row = loose[at]!
    const rank = rankOf(row)
    if (rank > from && rank < end && isMatch(row) && rows.push(row) > 2 * limit + 16) keepFirst()
  }
  keepFirst()
  return { rows, next: sign * (end - 1) }
}

/** Counts the rows and the shelved tasks of a kind, without visiting them. */
export function countsOf(
  { ready, ledger, ports }: SearchState,
  kind: KindEntry,
): ShelvedCounts & Record<LiveState, number> {
  const counts = { running: 0, parked: 0, ...countShelved(ledger.shelves, kind, ports.now()) }
  for (const [phase, count] of ready.tracks.get(kind)!.phases.entries()) {
    const state = STATES[phase as Phase]
    if (state !== undefined) counts[state] += count
  }
  return counts
}

/** Counts the tasks with the name and the states of a query. It ignores the rest of the filter. */
export function countInStates(state: SearchState, query: Query): number {
  const states = LIVE_STATES.filter(each => hasState(query, each))
  return [...state.ready.tracks.keys()]
    .filter(({ kind }) => hasName(query, kind))
    .map(kind => countsOf(state, kind))
    .reduce((sum, counts) => states.reduce((own, each) => own + counts[each], sum), 0)
}

function errorBytesOf({ tasks }: SearchState, row: Row): number {
  const { error = '', history } = tasks.details[row] ?? {}
  return error.length + (history?.bytes ?? 0) / 4
}

/** Returns the position from which all live rows of the page have a place above this one. */
function firstAbove({ tasks }: SearchState, { rows }: Page, place: number): number {
  let [low, high] = [0, rows.length]
  while (low < high) {
    const middle = (low + high) >> 1
    let live = middle
    while (live < high && rows[live] === NONE) live++
    if (live < high && tasks.placeOf(rows[live]!) <= place) low = live + 1
    else high = middle
  }
  return low
}

/** Leaves out the pages that cannot match. Each slice summarizes some pages that have no summary yet. */
function pagesFor(state: SearchState, query: Query): Page[] {
  const { filter } = query
  const leadMs = state.ready.leadMs()
  let work = 0
  return state.ledger.pages.filter(page => {
    if (page.liveRows === 0) return false
    if (!summaries.has(page) && work < SLICE_ROWS) {
      summaries.set(page, summarize(state, page))
      work += page.rows.length
    }
    const summary = summaries.get(page)
    if (summary === undefined) return true
    const { kinds, firstMs, lastMs, hasDead, hasLive, hasKeys, hasErrors } = summary
    return (
      statesOf(filter).some(each => (each === 'dead' ? hasDead : hasLive)) &&
      (hasKeys || filter.key === undefined) &&
      (hasErrors || (filter.error ?? filter.errorPattern) === undefined) &&
      overlaps(filter, firstMs - leadMs, lastMs - leadMs) &&
      [...kinds].some(({ kind }) => hasName(query, kind))
    )
  })
}

function summarize({ tasks }: SearchState, { rows }: Page): Summary {
  const flags = { hasDead: false, hasLive: false, hasKeys: false, hasErrors: false }
  const summary: Summary = { kinds: new Set(), firstMs: Infinity, lastMs: -Infinity, ...flags }
  for (const row of rows as Iterable<Row>) {
    const details = tasks.details[row]
    if (row === NONE || !isTask(details)) continue
    const atMs = details?.endedAtMs ?? tasks.addedAtMs[row]!
    summary.kinds.add(tasks.kinds[row]!)
    summary.firstMs = Math.min(summary.firstMs, atMs)
    summary.lastMs = Math.max(summary.lastMs, atMs)
    summary[details?.state === 'dead' ? 'hasDead' : 'hasLive'] = true
    summary.hasKeys ||=
      (details?.key ?? details?.debounceKey ?? details?.ownId ?? tasks.orderKeys[row]) !== undefined
    summary.hasErrors ||= (details?.error ?? details?.history) !== undefined
  }
  return summary
}
