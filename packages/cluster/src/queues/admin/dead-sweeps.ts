import { formatTaskId } from '../../tasks/task-id.ts'
import { FIRST_ROW, type Row } from '../ledger/columns.ts'
import type { Shelf } from '../ledger/shelf.ts'
import type { Request, Swept } from '../model/messages.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import { audit, UNKNOWN_ACTOR } from '../rules/tasks/actions.ts'
import { releaseJobs } from '../rules/journals/child-jobs.ts'
import { removeTask, revive } from '../rules/tasks/dead-letters.ts'
import type { QueueState } from '../state/queue-state.ts'
import { shelvesOf, storedOf } from '../shelf/shelf-counts.ts'

/** One request handles at most this many dead letters, so that it blocks the leader only briefly. */
const MAX_SWEPT = 10_000
/** A request stops dropping whole shelves when they have this many tasks. */
export const MAX_DROPPED = 100_000
/**
 * Dead letters wait in the ledger for the shelves with earlier tasks. Beyond this size, only those with order keys do. Otherwise
 * they would go back to the store before their turn.
 */
const MAX_OVERLAP_BYTES = 8 * 1024 * 1024

/** Runs dead letters again, or removes them. A task that dies again meanwhile has a later ticket, and stays dead. */
export function sweepDeadLetters(
  state: QueueState,
  shelving: Shelving,
  request: Extract<Request, { type: 'retry' | 'discard' }>,
): Swept {
  const { tasks, ledger } = state
  const { type, queue, id, before = ledger.nextTicket, by = UNKNOWN_ACTOR } = request
  const isWanted = (row: Row): boolean =>
    tasks.details[row]?.state === 'dead' &&
    tasks.kinds[row]!.queue.name === queue &&
    tasks.tickets[row]! < before
  const found: Row[] = []
  if (id !== undefined) found.push(...[ledger.find(id)].filter(isWanted))
  else for (let row = FIRST_ROW; row < tasks.kinds.length; row++) if (isWanted(row)) found.push(row)
  // The tasks of an order key keep their order.
  found.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  const shelves = id === undefined ? shelvesToSweep(state, shelving, { queue, before }) : []
  const total = found.length + storedOf(shelves).tasks
  let count = 0
  if (type === 'discard')
    for (const shelf of shelves) {
      if (count >= MAX_DROPPED || shelf.summary.lastTicket >= before) continue
      count += shelf.summary.count
      discardShelf(state, shelving, shelf)
    }
  for (const row of (type === 'retry' ? inTurn(state, found, shelves) : found).slice(0, MAX_SWEPT)) {
    // The next fold writes each revived task again.
    if (id === undefined && type === 'retry' && state.load.isFoldFull) break
    if (type === 'discard') removeTask(state, row)
    else if (isWanted(row)) revive(state, row, { by })
    count++
  }
  if (total > 0 && request.before === undefined) {
    if (id !== undefined) audit(state, { by, action: `task.${type}`, subject: formatTaskId(id), queue })
    else audit(state, { by, action: `dead-letters.${type}`, subject: queue, count: total })
  }
  return { count, before: total > count ? before : undefined }
}

/** Returns the shelves that can be read and have dead letters from before this ticket, in the order of their first places. */
export function shelvesToSweep(
  { ledger }: QueueState,
  shelving: Shelving,
  { queue, before }: { readonly queue: string; readonly before: number },
): Shelf[] {
  const entry = ledger.catalogue.queues.get(queue)
  const isWanted = (shelf: Shelf): boolean =>
    shelf.summary.state === 'dead' &&
    shelf.summary.firstTicket < before &&
    shelving.problemOf(shelf) === undefined
  const shelves = entry === undefined ? [] : [...shelvesOf(ledger.shelves, entry)].filter(isWanted)
  return shelves.sort((a, b) => a.summary.firstPlace - b.summary.firstPlace)
}

/** Returns the rows that need not wait for the shelves. Both are in the order of their places. */
function inTurn({ tasks }: QueueState, rows: readonly Row[], shelves: readonly Shelf[]): readonly Row[] {
  if (shelves.length === 0) return rows
  const { firstPlace, lastPlace } = shelves[0]!.summary
  const near = rows.filter(row => tasks.placeOf(row) < lastPlace)
  if (near.reduce((bytes, row) => bytes + tasks.sizeOf(row), 0) < MAX_OVERLAP_BYTES)
    return near.filter(row => tasks.placeOf(row) < firstPlace)
  const keyedPlace = shelves.find(({ summary }) => summary.hasOrderKeys)?.summary.firstPlace ?? Infinity
  return near.filter(row => tasks.orderKeys[row] === undefined || tasks.placeOf(row) < keyedPlace)
}

/** Removes the dead letters of a shelf, without reading them. */
export function discardShelf(state: QueueState, shelving: Shelving, shelf: Shelf): void {
  state.feeds.onDiscarded(shelf)
  shelving.drop(shelf)
  if (state.jobsOfTasks.size > 0) for (const id of shelf.ids()) releaseJobs(state, id)
}
