import type { QueueEntry } from '../../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { EndingState } from '../../state/queue-state.ts'
import { noteAction } from './actions.ts'
import { endTask } from './endings.ts'

/** Returns the waiting task that an add with this debounce key replaces at `atMs`, or `NONE`. */
export function replacedBy(state: EndingState, queue: QueueEntry, debounceKey: string, atMs: number): Row {
  const { ready } = state
  const row = ready.order.latestUntried(queue, debounceKey)
  if (row === NONE || ready.phaseOf(row) === Phase.running || state.tasks.deadlineOf(row) <= atMs) return NONE
  if (ready.phaseOf(row) === Phase.held) {
    // If the worker returns the task in time, `replaceIfOutdated` ends it.
    state.effects.dispatch({
      type: 'backlogsRestricted',
      backlogIds: ready.kindsOf(queue).map(({ id }) => id),
    })
    return NONE
  }
  // A task that was not due at `atMs` has not begun: a leader reads the inbox before it starts such a task.
  if (ready.dueAtMsOf(row) > atMs || !state.running.mayRun(row)) return row
  // A worker may have the task from an earlier leader. If no worker reports it, `replaceIfOutdated` ends it.
  if (ready.phaseOf(row) === Phase.ready) ready.timers.set(row, state.running.knownAtMs)
  return NONE
}

/** Ends a task that has not begun, if a later add has its debounce key. Returns whether it did. */
export function replaceIfOutdated(state: EndingState, row: Row): boolean {
  const { tasks } = state
  const later = state.ready.order.replacementOf(row)
  if (later === NONE) return false
  state.log.beginGroup()
  endTask(state, row, ['moved', String(tasks.ids[later])])
  state.ports.onChange()
  return true
}

/** The retry of a dead letter must not undo a later change. If there is one, it replaces the dead letter, and this returns `true`. */
export function replaceInsteadOfRetry(state: EndingState, row: Row, by: string): boolean {
  const { tasks, log } = state
  const { debounceKey, successorId } = tasks.details[row]!
  if (debounceKey === undefined) return false
  const later = tasks.kinds[row]!.queue.debounceKeys.liveOf(debounceKey).findLast(
    each => tasks.versionOf(each) > tasks.versionOf(row),
  )
  const laterId = later === undefined ? successorId : tasks.ids[later]
  if (laterId === undefined) return false
  log.beginGroup()
  noteAction(state, row, { action: 'retry', by })
  log.write(['revive', tasks.ids[row]!, [], []])
  state.ready.enter(row)
  endTask(state, row, ['moved', String(laterId)])
  return true
}
