// Takes single tasks off a shelf, to end or remove them. The object stays as it is, and a new row with a shorter
// header replaces the row of the shelf. All releases with shelves can replay these records.

import { assert } from '@conclave/core'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { placeOf } from '../../ledger/shelves/shelf-digest.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import { describeTasks, type SizedTask } from '../../ledger/shelves/shelved-tasks.ts'
import { REWRITE_MS } from '../../shelf/shelf-limits.ts'
import type { ColdState } from '../../state/queue-state.ts'
import { writeShelf } from './departures.ts'

export interface Picking {
  /** All tasks of the shelf. An input may be empty if no outcome will keep it. */
  readonly tasks: readonly (SizedTask & { readonly input: string })[]
  readonly ids: ReadonlySet<TaskId>
  /** Must end or remove the task, which has a row during the call. */
  readonly act: (id: TaskId) => void
}

/** Returns the shelf of the other tasks. It is one commit, so no leader finds a task without its input. */
export function pick(state: ColdState, shelf: Shelf, { tasks, ids, act }: Picking): Shelf | undefined {
  const { log, ready, ledger, ports } = state
  const { object, rewriteAtMs = Math.floor(ports.now()) + REWRITE_MS } = shelf.summary
  const [picked, others] = [tasks.filter(({ id }) => ids.has(id)), tasks.filter(({ id }) => !ids.has(id))]
  const isWanted = ready.shelfWaits.wanted.get(shelf.kind)?.has(shelf) === true
  const waiting = unshelve(state, shelf)
  return log.inOneGroup(() => {
    const place = { object, state: shelf.summary.state, rewriteAtMs }
    const rest = others.length === 0 ? undefined : writeShelf(state, shelf.kind, describeTasks(others, place))
    if (rest === undefined) state.effects.whenDurable({ type: 'removeObjects', names: [object] })
    else if (isWanted) ready.shelfWaits.add(rest)
    for (const task of picked) {
      const { id, kind, addedAtMs, dueAtMs, orderKey = null, input } = task
      const details = { ...structuredClone(task.details), place: placeOf(task) }
      log.writeAt(addedAtMs, ['add', id, kind.number, dueAtMs, orderKey, details, true], input)
    }
    ready.enterAmong(
      picked.map(({ id }) => state.tasks.rowOf(id)),
      waiting,
      ports.now(),
    )
    for (const { id } of picked) {
      act(id)
      assert(ledger.find(id) === NONE, 'a picked task leaves the ledger')
    }
    return rest
  })
}

/** Begins a group of records. Returns the rows that have waited for the shelf. */
export function unshelve({ tasks, log, ready }: ColdState, shelf: Shelf): Row[] {
  const waiting = ready.shelfWaits.release(shelf)
  ready.withdraw(shelf.row)
  log.beginGroup()
  log.write(['unshelve', tasks.ids[shelf.row]!])
  return waiting
}
