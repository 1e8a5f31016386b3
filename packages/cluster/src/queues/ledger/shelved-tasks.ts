import { isSuspect } from '../../tasks/retry-rules.ts'
import type { TaskId, Ticket } from '../../tasks/task-id.ts'
import { isReference } from '../../values/value-reference.ts'
import { CorruptQueueError } from '../model/errors.ts'
import type { Row } from './columns.ts'
import {
  keyFingerprint,
  nameFingerprint,
  orderFingerprint,
  rangeFingerprint,
  type Fingerprint,
} from './fingerprints.ts'
import type { Journal } from './journal.ts'
import { encodeGone } from './page.ts'
import { boundsOf, digestOf } from './shelf-digest.ts'
import type { ShelfObject } from './shelf-object.ts'
import { encodeShelfHeader, type KeyEntry, type Shelf, type ShelfState, type ShelfSummary } from './shelf.ts'
import type { Details, TaskTable } from './task-table.ts'

/** The object of a shelf, and those of its tasks that have stayed in the ledger. */
export interface ShelfContent {
  readonly object: ShelfObject
  readonly goneRows: string
}

/** Whether nothing but ids and keys ties the task to the rest of the ledger. */
export function canLeave(tasks: TaskTable, row: Row): boolean {
  if (tasks.loans.isUnread(row)) return false
  const details: Details | undefined = tasks.details[row]
  if (details === undefined) return true
  const { journal, epoch, parentId, debounceKey, firstId, inputOwner, shelf, errand, state } = details
  // A flow that has started afresh may be the guardian of its earlier children.
  if (journal !== undefined && (state !== 'dead' || epoch !== undefined || hasTies(journal))) return false
  if ((parentId ?? debounceKey ?? firstId ?? inputOwner ?? shelf ?? errand) !== undefined) return false
  return state !== undefined || !isSuspect(tasks.optionsOf(row), details)
}

/** Marks the object's tasks that are not on the shelf. Throws `CorruptQueueError` if a task is missing. */
export function goneRowsOf(shelf: Shelf, { ids }: ShelfObject): string {
  const own = new Set(shelf.ids())
  const present = ids.filter(id => own.has(id)).length
  if (present !== shelf.summary.count) throw new CorruptQueueError(shelf.summary.object)
  return present === ids.length ? '' : encodeGone(ids.length, at => !own.has(ids[at]!))
}

/** Describes these rows of one kind, which must be in the order of their places. */
export function describeShelved(
  tasks: TaskTable,
  rows: readonly Row[],
  { object, state }: { readonly object: string; readonly state: ShelfState },
): { readonly summary: ShelfSummary; readonly header: string } {
  const kind = tasks.kinds[rows[0]!]!
  const [orders, keyPlaces] = [new Map<string, Ticket>(), new Map<string | undefined, Ticket>()]
  const names = new Map<Fingerprint, Ticket>()
  const sums = {
    bytes: 0,
    firstAddedAtMs: Infinity,
    lastAddedAtMs: 0,
    dueAtMs: Infinity,
    priority: -Infinity,
  }
  const isLive = state === 'waiting' || state === 'delayed'
  for (const row of rows) {
    const [place, orderKey, addedAtMs] = [
      tasks.placeOf(row),
      tasks.orderKeys[row]?.text,
      tasks.addedAtMs[row]!,
    ]
    const { key, ownId, dedupKey, dedupUntilMs = 0, endedAtMs = 0 } = tasks.details[row] ?? {}
    if (orderKey === undefined) {
      if (state === 'waiting' && !keyPlaces.has(key)) keyPlaces.set(key, place)
    } else if (isLive && !orders.has(orderKey)) orders.set(orderKey, place)
    if (ownId !== undefined) names.set(nameFingerprint(kind.queue, 'ownId', ownId), place)
    // Many dead letters may have the same key. Each add with that key would read all their shelves.
    if (dedupKey !== undefined && (isLive || dedupUntilMs > endedAtMs))
      names.set(nameFingerprint(kind.queue, 'dedupKey', dedupKey), place)
    sums.bytes += tasks.sizeOf(row)
    sums.firstAddedAtMs = Math.min(sums.firstAddedAtMs, addedAtMs)
    sums.lastAddedAtMs = Math.max(sums.lastAddedAtMs, addedAtMs)
    sums.dueAtMs = Math.min(sums.dueAtMs, Math.max(addedAtMs, tasks.dueAtMs[row]!))
    sums.priority = Math.max(sums.priority, tasks.optionsOf(row).priority ?? 0)
  }
  if (state === 'remembered')
    sums.dueAtMs = rows.reduce((last, row) => Math.max(last, tasks.dueAtMs[row]!), 0)
  const ids = rows.map(row => tasks.ids[row]!).sort((a, b) => a - b)
  const fields = rows.map(row => tasks.fieldsOf(row))
  const digest = { ...digestOf(fields), ...boundsOf(fields, state === 'waiting') }
  const { firstPlace } = digest
  const keys = {
    orders: Array.from(orders, ([key, place]): KeyEntry => [orderFingerprint(kind.queue, key), place]),
    keys: Array.from(keyPlaces, ([key, place]): KeyEntry => [keyFingerprint(kind, key), place]),
    names: Array.from(names.keys(), (fingerprint): KeyEntry => [fingerprint, firstPlace]),
  }
  const entries = orders.size + keyPlaces.size + names.size + new Set(ids.map(rangeFingerprint)).size
  const counts = { lines: keyPlaces.size, entries }
  return {
    summary: { object, state, firstId: ids[0] as TaskId, ...digest, ...counts, ...sums },
    header: encodeShelfHeader(ids, keys, firstPlace),
  }
}

/** Whether the journal names a child, a job or a large value. */
function hasTies({ entries, early }: Journal): boolean {
  return (
    entries.some(({ kind, end }) => kind === 'child' || kind === 'job' || isReference(end?.value ?? '')) ||
    early.some(([, value]) => isReference(value))
  )
}
