// An add or a command that concerns a shelf becomes a deferred command: a row that waits until the shelf is back. So no frame waits for the store.

import { splitAddress } from '../../../base/tasks/own-id.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { decodeReference, isReference } from '../../../storage/values/value-reference.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { nameFingerprint, nameFingerprintsOf } from '../../ledger/catalogue/fingerprints.ts'
import { Shelf } from '../../ledger/tasks/shelf.ts'
import type { TaskCommand } from '../../model/messages.ts'
import type { DeferredCommand } from '../../shelf/deferred-commands.ts'
import type { KnownNames } from '../../shelf/shelved-names.ts'
import type { ColdState } from '../../state/queue-state.ts'
import { addTask, type NewTask, type SentCommand, type TaskFinder } from '../tasks/admission.ts'
import { firstWithNames, resolveAddress, type Lookup } from './name-lookup.ts'

/** What the leader has learned from the store for a frame. */
export interface ShelfAdvice {
  readonly known: KnownNames
  /** If set, an add that needs an unread shelf goes back to its producer. Otherwise it is deferred. */
  readonly isPatient: boolean
}

/** Returns a finder that defers whatever needs a shelf. */
export function taskFinderOf(state: ColdState, advice?: ShelfAdvice): TaskFinder {
  const known = advice?.known
  const refusal = advice?.isPatient === true ? 'the leader still compares its adds with the store' : undefined
  return {
    originalOf(task) {
      const { queue } = task.kind
      const found = firstWithNames(state, queue, task.placing!, { atMs: task.atMs, known })
      return found instanceof Shelf ? { queue, refusal, defer: () => deferAdd(state, task, found) } : found
    },
    targetOf(sent) {
      const found = targetOf(state, sent.command, { atMs: sent.inboxAtMs ?? state.ports.now(), known })
      if (!(found instanceof Shelf)) return found
      return { queue: found.kind.queue, defer: () => deferCommand(state, sent, found) }
    },
  }
}

/** Returns the row of the task that a command names, `NONE`, or the shelf that must return first. */
export function targetOf(state: ColdState, command: TaskCommand, lookup: Lookup): Row | Shelf {
  const { ledger } = state
  const named = typeof command.id === 'string' ? resolveAddress(state, command.id, lookup) : command.id
  if (named === undefined || named instanceof Shelf) return named ?? NONE
  const id = ledger.resolve(named)
  // A dead letter keeps an event for its retry.
  if (command.type === 'send') return shelfOfTask(state, id) ?? ledger.find(id)
  return shelfOfTask(state, id, 'live') ?? ledger.findLive(id)
}

/** Returns the shelf that has this task, or that decides whether its add is a duplicate. */
export function shelfOfTask({ ledger, deferred }: ColdState, id: TaskId, only?: 'live'): Shelf | undefined {
  const shelf = ledger.shelves.withId(id)
  if (shelf === undefined)
    return ledger.shelves.size > 0 && ledger.find(id) !== NONE ? deferred.shelfOfId(id) : undefined
  return shelf.isLive || (only === undefined && shelf.summary.state === 'dead') ? shelf : undefined
}

/** Adds the task now, to keep its order. It cannot start until the shelf shows that it is no duplicate. */
function deferAdd(state: ColdState, task: NewTask, shelf: Shelf): void {
  const { tasks, deferred } = state
  const [{ queue }, key] = [task.kind, task.placing!.dedupKey]
  // Note the present holder of the dedup key, which may end before the shelf is back.
  const isSettled =
    key !== undefined && deferred.shelfOfName(nameFingerprint(queue, 'dedupKey', key)) === undefined
  const firstId = isSettled ? tasks.ids[queue.dedupKeys.holderOf(tasks, key, task.atMs)] : undefined
  addTask(state, { ...task, errand: { type: 'add', firstId } })
  deferred.wait(indexDeferred(state, tasks.rowOf(task.id)), shelf)
}

function deferCommand(state: ColdState, { id, command, line, inboxAtMs }: SentCommand, shelf: Shelf): void {
  const inputOwner = isReference(line) ? decodeReference(line).owner : undefined
  const details = { state: 'remembered', errand: command, inputOwner } as const
  state.log.writeAt(inboxAtMs, ['add', id, shelf.kind.number, Number.MAX_SAFE_INTEGER, null, details], line)
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.unwritten.hold(row)
  state.deferred.wait(indexDeferred(state, row), shelf)
}

/** Makes the row of a deferred command known to `DeferredCommands`. */
export function indexDeferred({ tasks, deferred }: ColdState, row: Row): DeferredCommand {
  const details = tasks.details[row]!
  const target = details.errand!.type === 'send' ? details.errand!.id : undefined
  const names = typeof target === 'string' ? { ownId: splitAddress(target)[1] } : details
  return deferred.add(tasks.ids[row]!, nameFingerprintsOf(tasks.kinds[row]!.queue, names))
}
