// An add or a command that concerns a shelf becomes a deferred command: a row that waits until the shelf is back. So no frame waits for the store.

import { splitAddress } from '../../../tasks/own-id.ts'
import type { TaskId } from '../../../tasks/task-id.ts'
import { decodeReference, isReference } from '../../../values/value-reference.ts'
import { NONE, type Row } from '../../ledger/columns.ts'
import { nameFingerprintsOf } from '../../ledger/fingerprints.ts'
import { Shelf } from '../../ledger/shelf.ts'
import type { TaskCommand } from '../../model/messages.ts'
import type { DeferredCommand } from '../../shelf/deferred-commands.ts'
import { resolveAddress, type Lookup } from '../tasks/own-ids.ts'
import type { QueueState } from '../../state/queue-state.ts'

/** Returns the row of the task that a command names, `NONE`, or the shelf that must return first. */
export function targetOf(state: QueueState, command: TaskCommand, lookup: Lookup): Row | Shelf {
  const { ledger } = state
  const named = typeof command.id === 'string' ? resolveAddress(state, command.id, lookup) : command.id
  if (named === undefined || named instanceof Shelf) return named ?? NONE
  const id = ledger.resolve(named)
  // A dead letter keeps an event for its retry.
  if (command.type === 'send') return shelfOfTask(state, id) ?? ledger.find(id)
  return shelfOfTask(state, id, 'live') ?? ledger.findLive(id)
}

/** Returns the shelf that has this task, or that decides whether its add is a duplicate. */
export function shelfOfTask({ ledger, deferred }: QueueState, id: TaskId, only?: 'live'): Shelf | undefined {
  const shelf = ledger.shelves.withId(id)
  if (shelf === undefined)
    return ledger.shelves.size > 0 && ledger.find(id) !== NONE ? deferred.shelfOfId(id) : undefined
  return shelf.isLive || (only === undefined && shelf.summary.state === 'dead') ? shelf : undefined
}

/** `id` is the id of the command in its frame, and `line` its line. */
export function deferCommand(
  state: QueueState,
  { id, command, line }: { readonly id: TaskId; readonly command: TaskCommand; readonly line: string },
  shelf: Shelf,
  inboxAtMs: number | undefined,
): void {
  const inputOwner = isReference(line) ? decodeReference(line).owner : undefined
  const details = { state: 'remembered', errand: command, inputOwner } as const
  state.log.writeAt(inboxAtMs, ['add', id, shelf.kind.number, Number.MAX_SAFE_INTEGER, null, details], line)
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.hold(row)
  state.deferred.wait(indexDeferred(state, row), shelf)
}

/** Makes the row of a deferred command known to `DeferredCommands`. */
export function indexDeferred({ tasks, deferred }: QueueState, row: Row): DeferredCommand {
  const details = tasks.details[row]!
  const target = details.errand!.type === 'send' ? details.errand!.id : undefined
  const names = typeof target === 'string' ? { ownId: splitAddress(target)[1] } : details
  return deferred.add(tasks.ids[row]!, nameFingerprintsOf(tasks.kinds[row]!.queue, names))
}
