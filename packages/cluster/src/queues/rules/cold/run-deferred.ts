// Deferred commands run as soon as their shelves are back, before any task of these shelves starts. Each
// command takes effect as of the time at which it was logged.

import type { TaskId } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { Shelf } from '../../ledger/tasks/shelf.ts'
import type { TaskCommand } from '../../model/messages.ts'
import type { DeferredCommand } from '../../shelf/deferred-commands.ts'
import type { ColdState } from '../../state/queue-state.ts'
import { addDuplicate } from '../tasks/admission.ts'
import { removeTask } from '../tasks/dead-letters.ts'
import { replacedBy, replaceIfOutdated } from '../tasks/debouncing.ts'
import { indexDeferred, targetOf } from './deferring.ts'
import { announce, cancelTask, endTask, leave } from '../tasks/endings.ts'
import { deliverEvent, eventProblem } from '../journals/events.ts'
import { firstWithNames, type Lookup } from './name-lookup.ts'

/** Runs or indexes the deferred commands of the last leader, which may have died just after a shelf returned. */
export function restoreDeferred(state: ColdState): void {
  const { tasks } = state
  const rows: Row[] = []
  for (let row = 0 as Row; row < tasks.details.length; row++)
    if (tasks.details[row]?.errand !== undefined) rows.push(row)
  rows.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b))
  const ids = rows.map(row => tasks.ids[row]!)
  for (const row of rows) advance(state, indexDeferred(state, row))
  for (const id of ids) replaceIfConfirmed(state, id)
}

/** This shelf has returned, or is dropped. */
export function runDeferred(state: ColdState, shelf: Shelf): void {
  const errands = state.deferred.release(shelf)
  for (const errand of errands) advance(state, errand)
  for (const { id } of errands) replaceIfConfirmed(state, id)
}

/** Call this after the deferred events and cancellations of the task, which may be older than its replacement. */
function replaceIfConfirmed(state: ColdState, id: TaskId): void {
  const row = state.ledger.findLive(id)
  if (row !== NONE && state.tasks.details[row]?.errand === undefined) replaceIfOutdated(state, row)
}

function advance(state: ColdState, errand: DeferredCommand): void {
  const shelf = errand.earlier.find(each => each.shelf !== undefined)?.shelf ?? run(state, errand)
  if (shelf === undefined) state.deferred.finish(errand)
  else state.deferred.wait(errand, shelf)
}

/** Returns the next shelf that the deferred command needs. */
function run(state: ColdState, { id }: DeferredCommand): Shelf | undefined {
  const row = state.tasks.rowOf(id)
  // An action on the whole queue may have removed the row.
  const errand = row === NONE ? undefined : state.tasks.details[row]?.errand
  if (errand === undefined) return undefined
  const lookup = { atMs: state.tasks.addedAtMs[row]!, isDeferred: true }
  return errand.type === 'add' ? runAdd(state, row, lookup) : runCommand(state, row, errand, lookup)
}

function runAdd(state: ColdState, row: Row, lookup: Lookup): Shelf | undefined {
  const { tasks, log } = state
  const [id, kind, details] = [tasks.ids[row]!, tasks.kinds[row]!, tasks.details[row]!]
  const atLeast = details.errand?.type === 'add' ? details.errand.firstId : undefined
  const first = firstWithNames(state, kind.queue, details, lookup) ?? atLeast
  if (first instanceof Shelf) return first
  log.beginGroup()
  if (first === undefined) confirm(state, row, lookup.atMs)
  else {
    leave(state, row, '')
    log.write(['remove', id])
    addDuplicate(state, { id, kind, atMs: lookup.atMs }, first, true)
    announce(state, id, 'moved', String(first))
  }
  return undefined
}

function confirm(state: ColdState, row: Row, atMs: number): void {
  const { tasks } = state
  const [id, { queue }, { debounceKey }] = [tasks.ids[row]!, tasks.kinds[row]!, tasks.details[row]!]
  const isOutdated = state.ready.order.replacementOf(row) !== NONE
  const replaced =
    debounceKey === undefined || isOutdated ? NONE : replacedBy(state, queue, debounceKey, atMs)
  if (replaced !== NONE) endTask(state, replaced, ['moved', String(id)])
  state.log.write(['confirm', id])
  state.unwritten.hold(row)
}

function runCommand(state: ColdState, row: Row, command: TaskCommand, lookup: Lookup): Shelf | undefined {
  const target = targetOf(state, command, lookup)
  if (target instanceof Shelf) return target
  // A cancellation may need several commits, and repeating it does no harm.
  if (target !== NONE && command.type === 'cancel') cancelTask(state, target)
  const value = state.tasks.inputOf(row)
  removeTask(state, row)
  if (target === NONE || command.type === 'cancel') return undefined
  const reason = eventProblem(state, target, command.event, value)
  if (reason === undefined) deliverEvent(state, target, [command.event, value], lookup.atMs)
  else state.effects.push({ type: 'deferredRefused', reason })
  return undefined
}
