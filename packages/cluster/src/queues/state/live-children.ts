import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'

type Rows = { readonly ledger: Pick<Ledger, 'findLive'>; readonly tasks: Pick<TaskTable, 'details'> }

/** Returns the rows of the children that a task still waits for. */
export function liveChildrenOf({ ledger, tasks }: Rows, row: Row): Row[] {
  return (tasks.details[row]?.journal?.entries ?? [])
    .map(({ childId, end }) => (childId === undefined || end !== undefined ? NONE : ledger.findLive(childId)))
    .filter(child => child !== NONE)
}
