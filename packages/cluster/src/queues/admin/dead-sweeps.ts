// Turns the requests of `retryDead` and `discardDead`, which all releases know, into bulk actions. All dead
// letters match, so the leader chooses the targets itself, and reads no shelf to select them.

import { formatTaskId } from '../../tasks/task-id.ts'
import { FIRST_ROW, type Row } from '../ledger/columns.ts'
import type { Shelf } from '../ledger/shelf.ts'
import type { SweepRequest, Swept } from '../model/messages.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import { audit, UNKNOWN_ACTOR } from '../rules/tasks/actions.ts'
import type { QueueState } from '../state/queue-state.ts'
import { storedOf } from '../shelf/shelf-counts.ts'
import { act, applyToTargets, discardShelves, shelfTargetOf, targetOf } from './bulk-actions.ts'
import { ShelfFilter } from './search/shelf-filter.ts'
import type { SearchState } from './search/task-views.ts'

/** One request handles at most this many dead letters, so that it blocks the leader only briefly. */
const MAX_SWEPT = 10_000
/**
 * To keep the order, a retry leaves dead rows until the shelves with earlier tasks have returned. Beyond this
 * size, only rows with order keys wait. More rows would move back to the store before their turn.
 */
const MAX_OVERLAP_BYTES = 8 * 1024 * 1024

/** Retries or discards dead letters. A task that dies again has a ticket from `before` on, and is skipped. */
export function sweepDeadLetters(state: QueueState, shelving: Shelving, request: SweepRequest): Swept {
  const { tasks, ledger } = state
  const { type, queue, id, before = ledger.nextTicket, by = UNKNOWN_ACTOR } = request
  const isWanted = (row: Row): boolean =>
    tasks.details[row]?.state === 'dead' &&
    tasks.kinds[row]!.queue.name === queue &&
    tasks.tickets[row]! < before
  if (id !== undefined) {
    if (!isWanted(ledger.find(id))) return { count: 0 }
    act(state, ledger.find(id), { action: type, by })
    audit(state, { by, action: `task.${type}`, subject: formatTaskId(id), queue })
    return { count: 1 }
  }
  const rows: Row[] = []
  for (let row = FIRST_ROW; row < tasks.kinds.length; row++) if (isWanted(row)) rows.push(row)
  // The tasks of an order key keep their order.
  rows.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  const shelves = shelvesToSweep(state, shelving, { queue, before })
  const total = rows.length + storedOf(shelves).tasks
  const whole = shelves
    .filter(({ summary }) => type === 'discard' && summary.lastTicket < before)
    .map(shelf => shelfTargetOf(state, shelf))
  let { count } = discardShelves(state, shelving, { type: 'discardShelves', queue, targets: whole, by })
  const targets = (type === 'retry' ? inTurn(state, rows, shelves) : rows)
    .slice(0, MAX_SWEPT)
    .map(row => targetOf(state, type, row)!)
  while (targets.length > 0 && !state.load.isCongested) {
    const applied = applyToTargets(state, shelving, {
      type: 'apply',
      action: type,
      queue,
      filter: {},
      targets,
      by,
    })
    count += targets.splice(0, applied.handled).length
  }
  if (total > 0 && request.before === undefined)
    audit(state, { by, action: `dead-letters.${type}`, subject: queue, count: total })
  return { count, before: total > count ? before : undefined }
}

/** Returns the readable shelves with dead letters from before this ticket, sorted by their first places. */
export function shelvesToSweep(
  state: SearchState,
  shelving: Shelving,
  { queue, before }: { readonly queue: string; readonly before: number },
): Shelf[] {
  return new ShelfFilter(state, shelving, { queue, filter: { state: 'dead' } })
    .candidates()
    .flatMap(({ shelf }) => (shelf.summary.firstTicket < before ? shelf : []))
    .sort((a, b) => a.summary.firstPlace - b.summary.firstPlace)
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
