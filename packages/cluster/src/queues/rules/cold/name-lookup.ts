// Finds tasks by their own ids and dedup keys. A function returns a shelf if the answer depends on its
// content.

import { innerAddressOf, splitAddress, type TaskAddress } from '../../../base/tasks/own-id.ts'
import { parseTaskId, type TaskId } from '../../../base/tasks/task-id.ts'
import type { QueueEntry } from '../../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { ownIdUntilMsOf } from '../../ledger/outcomes/expiry.ts'
import { nameFingerprint, type Names, type NameType } from '../../ledger/catalogue/fingerprints.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import type { KnownNames, NameHolder } from '../../shelf/shelved-names.ts'
import type { ColdState } from '../../state/queue-state.ts'

export interface Lookup {
  readonly atMs: number
  readonly known?: KnownNames | undefined
  /** Set when a deferred command runs. Any other lookup must wait for the deferred commands with its name. */
  readonly isDeferred?: boolean
}

/** Returns the task of which an add with these names is a duplicate. */
export function firstWithNames(
  state: ColdState,
  queue: QueueEntry,
  { ownId, dedupKey }: Names,
  lookup: Lookup,
): TaskId | Shelf | undefined {
  const owner = ownId === undefined ? undefined : holderOf(state, queue, 'ownId', ownId, lookup)
  return owner ?? (dedupKey === undefined ? undefined : holderOf(state, queue, 'dedupKey', dedupKey, lookup))
}

/** Returns the id of the task with this own id. Without such a task, the text may be Conclave's id of a task in that queue. */
export function resolveAddress(
  state: ColdState,
  address: TaskAddress,
  lookup: Lookup,
): TaskId | Shelf | undefined {
  const { ledger, tasks } = state
  const [name, ownId] = splitAddress(address)
  const queue = ledger.catalogue.queues.get(name)
  if (queue === undefined) return undefined
  const owner = holderOf(state, queue, 'ownId', ownId, lookup)
  const inner = owner === undefined ? innerAddressOf(address) : undefined
  if (inner !== undefined) return resolveAddress(state, inner, lookup)
  const id = parseTaskId(ownId)
  if (owner !== undefined || id === undefined) return owner
  return (tasks.kinds[tasks.rowOf(id)] ?? ledger.shelves.withId(id)?.kind)?.queue === queue ? id : undefined
}

function holderOf(
  state: ColdState,
  queue: QueueEntry,
  type: NameType,
  name: string,
  { atMs, known, isDeferred }: Lookup,
): TaskId | Shelf | undefined {
  const { tasks, ledger, deferred } = state
  const row =
    type === 'ownId' ? ownerOf(state, queue, name, atMs) : queue.dedupKeys.holderOf(tasks, name, atMs)
  // Only one task at a time holds an own id.
  if (queue.shelvedBytes === 0 || (type === 'ownId' && row !== NONE)) return tasks.ids[row]
  const awaited = isDeferred === true ? undefined : deferred.shelfOfName(nameFingerprint(queue, type, name))
  if (awaited !== undefined) return awaited
  const untilMs = tasks.details[row]?.state === undefined ? Infinity : atMs
  let first = row === NONE ? undefined : { id: tasks.ids[row]!, place: tasks.placeOf(row), untilMs }
  for (const shelf of ledger.shelves.withName(queue, type, name)) {
    if (first?.untilMs === Infinity && !(shelf.isLive && shelf.summary.firstPlace < first.place)) continue
    // A deferred command may cancel the holder.
    const holders = deferred.waitFor(shelf) ? undefined : known?.(shelf, type, name)
    if (holders === undefined) return shelf
    for (const holder of holders)
      if (atMs < holder.untilMs && (first === undefined || precedes(holder, first))) first = holder
  }
  return first?.id
}

/** Returns the row that holds this own id at that time, or `NONE`. The timer of a row may not have fired yet. */
function ownerOf({ tasks }: ColdState, queue: QueueEntry, ownId: string, atMs: number): Row {
  const row = queue.ownIds.get(ownId)
  return row !== undefined && atMs < ownIdUntilMsOf(tasks.fieldsOf(row)) ? row : NONE
}

/** The order of `DedupKeys.holderOf`. */
function precedes(a: NameHolder, b: NameHolder): boolean {
  const isLive = a.untilMs === Infinity
  return isLive === (b.untilMs === Infinity) ? a.place < b.place : isLive
}
