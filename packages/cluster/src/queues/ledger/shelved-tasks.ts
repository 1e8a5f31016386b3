// The object of a shelf has the form of a commit, with one record `return` for each task.

import { isSuspect } from '../../tasks/retry-rules.ts'
import type { TaskId, Ticket } from '../../tasks/task-id.ts'
import { isReference } from '../../values/value-reference.ts'
import { CorruptQueueError } from '../model/errors.ts'
import { decodeLines, encodeLines, NEWEST_QUEUE_FORMAT } from '../model/stored-lines.ts'
import type { Row } from './columns.ts'
import { linePrint, namePrint, orderPrint, rangePrint, type Fingerprint } from './fingerprints.ts'
import type { Journal } from './journal.ts'
import { decodeRecords, type LogRecord } from './records.ts'
import { boundsOf, digestOf } from './shelf-digest.ts'
import { encodeLabel, type KeyEntry, type Shelf, type ShelfState, type ShelfSummary } from './shelf.ts'
import type { Details, TaskTable } from './task-table.ts'

export type ReturnRecord = Extract<LogRecord, readonly ['return', ...unknown[]]>
export type ShelvedTask = readonly [record: ReturnRecord, input: string]

/** Whether nothing but ids and keys ties the task to the rest of the ledger. */
export function canLeave(tasks: TaskTable, row: Row): boolean {
  const details: Details | undefined = tasks.details[row]
  if (details === undefined) return true
  const { journal, epoch, parentId, debounceKey, firstId, inputOwner, shelf, errand, state } = details
  // A flow that has started afresh may be the guardian of its earlier children.
  if (journal !== undefined && (state !== 'dead' || epoch !== undefined || hasTies(journal))) return false
  if ((parentId ?? debounceKey ?? firstId ?? inputOwner ?? shelf ?? errand) !== undefined) return false
  return state !== undefined || !isSuspect(tasks.optionsOf(row), details)
}

export function encodeShelved(tasks: TaskTable, rows: readonly Row[]): Buffer {
  const lines = rows.map(row => `${JSON.stringify(recordOf(tasks, row))}\t${tasks.inputOf(row)}`)
  return encodeLines({ format: NEWEST_QUEUE_FORMAT }, lines)
}

/** Returns the tasks of a shelf in the order of their places. Throws `CorruptQueueError` and `NewerFormatError`. */
export function decodeShelved(shelf: Shelf, data: Buffer): ShelvedTask[] {
  const { object, count } = shelf.summary
  const ids = new Set(shelf.ids())
  const found: ShelvedTask[] = []
  for (const [record, input] of decodeRecords(decodeLines(data, object).lines))
    if (record[0] === 'return' && ids.has(record[1])) found.push([record, input])
  if (found.length !== count) throw new CorruptQueueError(object)
  return found
}

/** Describes these rows of one kind, which must be in the order of their places. */
export function describeShelved(
  tasks: TaskTable,
  rows: readonly Row[],
  { object, state }: { readonly object: string; readonly state: ShelfState },
): { readonly summary: ShelfSummary; readonly label: string } {
  const kind = tasks.kinds[rows[0]!]!
  const [orders, lines] = [new Map<string, Ticket>(), new Map<string | undefined, Ticket>()]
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
      if (state === 'waiting' && !lines.has(key)) lines.set(key, place)
    } else if (isLive && !orders.has(orderKey)) orders.set(orderKey, place)
    if (ownId !== undefined) names.set(namePrint(kind.queue, 'ownId', ownId), place)
    // Many dead letters may have the same key. Each add with that key would read all their shelves.
    if (dedupKey !== undefined && (isLive || dedupUntilMs > endedAtMs))
      names.set(namePrint(kind.queue, 'dedupKey', dedupKey), place)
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
    orders: Array.from(orders, ([key, place]): KeyEntry => [orderPrint(kind.queue, key), place]),
    lines: Array.from(lines, ([key, place]): KeyEntry => [linePrint(kind, key), place]),
    names: Array.from(names.keys(), (print): KeyEntry => [print, firstPlace]),
  }
  const entries = orders.size + lines.size + names.size + new Set(ids.map(rangePrint)).size
  const counts = { lines: lines.size, entries }
  return {
    summary: { object, state, firstId: ids[0] as TaskId, ...digest, ...counts, ...sums },
    label: encodeLabel(ids, keys, firstPlace),
  }
}

/** Whether the journal names a child, a job or a large value. */
function hasTies({ entries, early }: Journal): boolean {
  return (
    entries.some(({ kind, end }) => kind === 'child' || kind === 'job' || isReference(end?.value ?? '')) ||
    early.some(([, value]) => isReference(value))
  )
}

function recordOf(tasks: TaskTable, row: Row): ReturnRecord {
  const { ids, kinds, tickets, addedAtMs, dueAtMs, orderKeys, details } = tasks
  const head = ['return', ids[row]!, kinds[row]!.number, tickets[row]!, addedAtMs[row]!] as const
  if (details[row] !== undefined) return [...head, dueAtMs[row]!, orderKeys[row]?.text ?? null, details[row]]
  if (orderKeys[row] !== undefined) return [...head, dueAtMs[row]!, orderKeys[row].text]
  return dueAtMs[row] === 0 ? head : [...head, dueAtMs[row]!]
}
