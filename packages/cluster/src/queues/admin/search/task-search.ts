// Finds the rows of the ledger in the order of their places. Each page is sorted by place, so merging the pages needs no index
// that adds and ends would have to keep. The size of a fold bounds the number of the tasks that are in no page.

import type { KindEntry } from '../../ledger/catalogue.ts'
import { NONE, type Row } from '../../ledger/columns.ts'
import type { Page } from '../../ledger/page.ts'
import { isTask } from '../../ledger/task-table.ts'
import type { Search } from '../../model/questions.ts'
import { isNarrow, type Filter } from '../../model/task-filter.ts'
import { heapPush, heapRemove, heapUpdate, type HeapOrder } from '../../ready/indexed-heap.ts'
import type { Phase } from '../../ready/ready-tasks.ts'
import type { QueueState } from '../../state/queue-state.ts'
import { countShelved } from '../../shelf/shelf-counts.ts'
import { hasTask, matches, overlaps } from './task-matching.ts'
import { stateOf, STATES, subjectOf, type LiveState } from './task-views.ts'

/** One slice visits this many rows of pages, which takes a few milliseconds. */
export const SLICE_ROWS = 20_000
/** Reading an error of this size costs as much as visiting a row. */
const ERROR_BYTES_PER_ROW = 32

/** Some matching rows, in order. It may have fewer than were asked for, or none. `next` continues the search. */
export interface Slice {
  readonly rows: Row[]
  readonly next: number | undefined
}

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
interface Cursor {
  readonly page: Page
  at: number
  rank: number
  index: number
}

const BY_RANK: HeapOrder<Cursor> = {
  precedes: (a, b) => a.rank < b.rank,
  indexOf: ({ index }) => index,
  setIndex: (cursor, index) => void (cursor.index = index),
}

const summaries = new WeakMap<Page, Summary>()

/** Returns the test of a row, which may be free. */
export function matcherOf(
  state: QueueState,
  queue: string | undefined,
  filter: Filter,
): (row: Row) => boolean {
  const needsSubject = isNarrow(filter)
  return row => {
    const kind = state.tasks.kinds[row]
    if (kind === undefined || (queue !== undefined && kind.queue.name !== queue)) return false
    const own = stateOf(state, row)
    if (own === undefined || (filter.state ?? own) !== own) return false
    return !needsSubject || matches(filter, subjectOf(state, row))
  }
}

/** Returns the next matching rows, with a bounded amount of work. */
export function searchRows(state: QueueState, search: Search): Slice {
  const { tasks } = state
  const { queue, filter, after, limit } = search
  const sign = search.isNewestFirst === true ? -1 : 1
  const rankOf = (row: Row): number => sign * tasks.placeOf(row)
  const from = after === undefined || after === 0 ? -Infinity : sign * after
  const isMatch = matcherOf(state, queue, filter)
  const readsErrors = (filter.error ?? filter.errorPattern) !== undefined
  /** Returns `false` at the end of the page. */
  const skipGone = (cursor: Cursor): boolean => {
    const { rows } = cursor.page
    while (rows[cursor.at] === NONE) cursor.at += sign
    if (rows[cursor.at] !== undefined) cursor.rank = rankOf(rows[cursor.at]!)
    return rows[cursor.at] !== undefined
  }

  const heap: Cursor[] = []
  for (const page of pagesFor(state, search)) {
    const above = firstAbove(state, page, sign > 0 ? from : -from - 1)
    const cursor = { page, at: sign > 0 ? above : above - 1, rank: 0, index: 0 }
    if (skipGone(cursor)) heapPush(heap, BY_RANK, cursor)
  }
  let rows: Row[] = []
  for (let work = 0; heap.length > 0 && rows.length <= limit && work < SLICE_ROWS; work++) {
    const cursor = heap[0]!
    const row = cursor.page.rows[cursor.at]!
    if (isMatch(row)) rows.push(row)
    if (readsErrors) work += errorBytesOf(state, row) / ERROR_BYTES_PER_ROW
    cursor.at += sign
    if (skipGone(cursor)) heapUpdate(heap, BY_RANK, cursor)
    else heapRemove(heap, BY_RANK, cursor)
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
  return { rows, next: end === Infinity ? undefined : sign * (end - 1) }
}

/** Counts the tasks with some states and with the name of a filter, without visiting them. */
export function countInStates(
  { ready, ledger, ports }: QueueState,
  { queue, filter }: Pick<Search, 'queue' | 'filter'>,
  isCounted: (state: LiveState) => boolean,
): number {
  let count = 0
  for (const [entry, { phases }] of ready.tracks) {
    if ((queue ?? entry.kind.queue) !== entry.kind.queue || !hasTask(filter, entry.kind.task)) continue
    for (const [phase, tasks] of phases.entries()) {
      const state = STATES[phase as Phase]
      if (state !== undefined && isCounted(state)) count += tasks
    }
    const shelved = countShelved(ledger.shelves, entry, ports.now())
    for (const state of ['waiting', 'delayed', 'dead'] as const) if (isCounted(state)) count += shelved[state]
  }
  return count
}

function errorBytesOf({ tasks }: QueueState, row: Row): number {
  const { error = '', history } = tasks.details[row] ?? {}
  return error.length + (history?.bytes ?? 0) / 4
}

/** Returns the position from which all live rows of the page have a place above this one. */
function firstAbove({ tasks }: QueueState, { rows }: Page, place: number): number {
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
function pagesFor(state: QueueState, { queue, filter }: Search): Page[] {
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
      (filter.state === 'dead' ? hasDead : hasLive || (hasDead && filter.state === undefined)) &&
      (hasKeys || filter.key === undefined) &&
      (hasErrors || (filter.error ?? filter.errorPattern) === undefined) &&
      overlaps(filter, firstMs - leadMs, lastMs - leadMs) &&
      [...kinds].some(({ kind }) => (queue ?? kind.queue) === kind.queue && hasTask(filter, kind.task))
    )
  })
}

function summarize({ tasks }: QueueState, { rows }: Page): Summary {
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
    summary.hasKeys ||= (details?.key ?? details?.ownId ?? tasks.orderKeys[row]) !== undefined
    summary.hasErrors ||= (details?.error ?? details?.history) !== undefined
  }
  return summary
}
