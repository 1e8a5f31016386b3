import { isSuspect } from '../../../base/tasks/retry-rules.ts'
import type { TaskId, Ticket } from '../../../base/tasks/task-id.ts'
import { isReference } from '../../../storage/values/value-reference.ts'
import { CorruptQueueError } from '../../model/errors.ts'
import type { Row } from '../structures/columns.ts'
import { presentDueAtMs } from '../outcomes/expiry.ts'
import {
  keyFingerprint,
  nameFingerprint,
  orderFingerprint,
  rangeFingerprint,
  type Fingerprint,
} from '../catalogue/fingerprints.ts'
import type { Journal } from '../tasks/journal.ts'
import { encodeGone } from '../structures/page.ts'
import { boundsOf, digestOf, placeOf } from './shelf-digest.ts'
import type { ShelfObject } from './shelf-object.ts'
import { encodeShelfHeader, type KeyEntry, type Shelf, type ShelfSummary } from '../tasks/shelf.ts'
import { sizeOfTask, type Details, type TaskFields, type TaskTable } from '../tasks/task-table.ts'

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

/** A task, and the size of its input. */
export interface SizedTask extends TaskFields {
  readonly inputBytes: number
}

export type ShelfDestination = Pick<ShelfSummary, 'object' | 'state' | 'rewriteAtMs'>

export interface ShelfDescription {
  readonly summary: ShelfSummary
  readonly header: string
}

/** Like `describeTasks`, for rows. */
export function describeShelved(
  tasks: TaskTable,
  rows: readonly Row[],
  place: ShelfDestination,
): ShelfDescription {
  return describeTasks(
    rows.map(row => Object.assign(tasks.fieldsOf(row), { inputBytes: tasks.inputBytesOf(row) })),
    place,
  )
}

/** Describes these tasks of one kind, which must be in the order of their places. */
export function describeTasks(tasks: readonly SizedTask[], where: ShelfDestination): ShelfDescription {
  const [{ kind }, { state }] = [tasks[0]!, where]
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
  let deadlineAtMs = Infinity
  for (const task of tasks) {
    const [place, { orderKey, addedAtMs, details }] = [placeOf(task), task]
    const { key, ownId, dedupKey, dedupUntilMs = 0, endedAtMs = 0, options = kind.kind } = details ?? {}
    if (orderKey === undefined) {
      if (state === 'waiting' && !keyPlaces.has(key)) keyPlaces.set(key, place)
    } else if (isLive && !orders.has(orderKey)) orders.set(orderKey, place)
    if (ownId !== undefined) names.set(nameFingerprint(kind.queue, 'ownId', ownId), place)
    // Many dead letters may have the same key. Each add with that key would read all their shelves.
    if (dedupKey !== undefined && (isLive || dedupUntilMs > endedAtMs))
      names.set(nameFingerprint(kind.queue, 'dedupKey', dedupKey), place)
    sums.bytes += sizeOfTask(task, task.inputBytes)
    sums.firstAddedAtMs = Math.min(sums.firstAddedAtMs, addedAtMs)
    sums.lastAddedAtMs = Math.max(sums.lastAddedAtMs, addedAtMs)
    sums.dueAtMs = Math.min(sums.dueAtMs, Math.max(addedAtMs, presentDueAtMs(task)))
    deadlineAtMs = Math.min(deadlineAtMs, details?.deadlineAtMs ?? Infinity)
    sums.priority = Math.max(sums.priority, options.priority ?? 0)
  }
  if (state === 'remembered')
    sums.dueAtMs = tasks.reduce((last, task) => Math.max(last, presentDueAtMs(task)), 0)
  const ids = tasks.map(({ id }) => id).sort((a, b) => a - b)
  const digest = { ...digestOf(tasks), ...boundsOf(tasks, state === 'waiting') }
  const { firstPlace } = digest
  const keys = {
    orders: Array.from(orders, ([key, place]): KeyEntry => [orderFingerprint(kind.queue, key), place]),
    keys: Array.from(keyPlaces, ([key, place]): KeyEntry => [keyFingerprint(kind, key), place]),
    names: Array.from(names.keys(), (fingerprint): KeyEntry => [fingerprint, firstPlace]),
  }
  const entries = orders.size + keyPlaces.size + names.size + new Set(ids.map(rangeFingerprint)).size
  const isMixed = orders.size > 0 && keyPlaces.size > 0
  const unordered = isMixed && { unordered: tasks.filter(({ orderKey }) => orderKey === undefined).length }
  const deadline = deadlineAtMs < Infinity && { deadlineAtMs }
  const counts = { lines: keyPlaces.size, entries, ...unordered, ...deadline }
  return {
    summary: { ...where, firstId: ids[0] as TaskId, ...digest, ...counts, ...sums },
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
