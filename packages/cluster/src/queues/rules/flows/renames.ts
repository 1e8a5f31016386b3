import type { StepRequests } from '../../../base/tasks/step-request.ts'
import { FIRST_ROW, NONE, type Row } from '../../ledger/structures/columns.ts'
import { findEntry, RESUME } from '../../ledger/tasks/journal.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { WaitState } from '../../state/queue-state.ts'

// A child or a job has the name of its function's file. After a rename, only the code of its parent can tell the new name: a
// function with the same name in another file may be something else. Nothing of this is stored, so each leader asks again.

/** No node has the file of this backlog's task. Lets the parents that wait for it run, so that they name the task again. */
export function askParents(state: WaitState, backlogId: string): void {
  const { tasks, ledger, ready, log } = state
  for (let row = FIRST_ROW; row < tasks.details.length; row++) {
    const details = tasks.details[row]
    if (details === undefined || details.state !== undefined) continue
    const { parentId, journal } = details
    const isChild = parentId !== undefined && tasks.kinds[row]!.id === backlogId
    const maps = journal?.entries.some(({ jobId, end }) => jobId === backlogId && end === undefined) === true
    const parent = isChild ? ledger.findLive(parentId) : maps ? row : NONE
    if (parent === NONE || ready.phaseOf(parent) !== Phase.parked) continue
    log.beginGroup()
    log.write(['park', tasks.ids[parent]!, RESUME])
    state.unwritten.hold(parent)
  }
}

/** Tells the dispatcher the new names that a parent has reported. */
export function noteRenames(state: WaitState, row: Row, renamed: StepRequests['renamed'] = []): void {
  const { tasks, ledger } = state
  const names = new Map<string, string>()
  for (const [name, task] of renamed) {
    const { childId, jobId } = findEntry(tasks.details[row]?.journal, name) ?? {}
    const child = childId === undefined ? NONE : ledger.findLive(childId)
    const backlogId = child === NONE ? jobId : tasks.kinds[child]!.id
    if (backlogId !== undefined) names.set(backlogId, task)
  }
  for (const [backlogId, task] of names) state.effects.dispatch({ type: 'backlogRenamed', backlogId, task })
}
