import type { QueueEntry } from '../../ledger/catalogue.ts'
import { NONE, type Row } from '../../ledger/columns.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { EndingState } from '../../state/queue-state.ts'
import { endTask } from './endings.ts'

/** Returns the waiting task that an add with this debounce key replaces at `atMs`, or `NONE`. */
export function replacedBy(state: EndingState, queue: QueueEntry, debounceKey: string, atMs: number): Row {
  const { ready } = state
  const row = queue.debounceKeys.get(debounceKey)
  if (row === undefined || state.tasks.hasBegun(row) || ready.phaseOf(row) === Phase.running) return NONE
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
  if (ready.phaseOf(row) === Phase.ready) ready.timers.set(row, state.ready.reportedAtMs)
  return NONE
}

/** Ends a task that has not begun, if a later add has its debounce key. Returns whether it did. */
export function replaceIfOutdated(state: EndingState, row: Row): boolean {
  const { tasks } = state
  const debounceKey = tasks.details[row]?.debounceKey
  if (debounceKey === undefined || tasks.hasBegun(row)) return false
  const latest = tasks.kinds[row]!.queue.debounceKeys.get(debounceKey) ?? row
  if (latest === row || tasks.details[latest]!.state !== undefined) return false
  state.log.beginGroup()
  endTask(state, row, ['moved', String(tasks.ids[latest])])
  state.ports.onChange()
  return true
}
