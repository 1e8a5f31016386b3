import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { Details } from '../../ledger/tasks/task-table.ts'
import type { WaitState } from '../../state/queue-state.ts'
import { noteAction } from './actions.ts'
import { releaseJobs } from '../journals/child-jobs.ts'
import { deadChildrenOf, writeRevival } from '../journals/repeats.ts'

/** How often the leader checks whether the original of a duplicate has ended. */
export const DUPLICATE_CHECK_MS = 60_000

/** Removes an expired dead letter or remembered row. A dedup key with a longer period stays. */
export function expireTask(state: WaitState, row: Row): void {
  const { tasks, ledger, ports } = state
  const [id, kind] = [tasks.ids[row]!, tasks.kinds[row]!]
  const { firstId, dedupKey, dedupUntilMs = 0 } = tasks.details[row]!
  if (firstId !== undefined && ledger.has(firstId))
    return state.ready.timers.set(row, ports.now() + DUPLICATE_CHECK_MS)
  removeTask(state, row)
  if (firstId !== undefined) state.log.write(['duplicate', id, kind.number, firstId])
  else if (dedupUntilMs > ports.now()) remember(state, { id, kind }, dedupUntilMs, { dedupKey, dedupUntilMs })
}

/** Adds a remembered row: it holds a key or an id, and never runs. */
export function remember(
  state: WaitState,
  { id, kind }: { readonly id: TaskId; readonly kind: KindEntry },
  untilMs: number,
  details: Details,
): void {
  state.log.write(['add', id, kind.number, Math.ceil(untilMs), null, { state: 'remembered', ...details }])
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.unwritten.hold(row)
}

/** Removes a dead letter or a remembered row. */
export function removeTask(state: WaitState, row: Row): void {
  state.log.beginGroup()
  state.ready.withdraw(row)
  const id = state.tasks.ids[row]!
  state.log.write(['remove', id])
  releaseJobs(state, id)
}

export interface Revival {
  readonly by: string
  /** For the history of the task. */
  readonly detail?: string | undefined
  readonly delayMs?: number | undefined
  /** The children that stay dead. */
  readonly except?: ReadonlySet<TaskId>
}

/** Retries a dead letter with its dead children. Children go first, so no parent waits for a dead child. */
export function revive(state: WaitState, root: Row, { by, detail, delayMs = 0, except }: Revival): void {
  const { tasks, log, ports } = state
  const rows = [root]
  for (const row of rows)
    rows.push(...deadChildrenOf(state, row).filter(child => except?.has(tasks.ids[child]!) !== true))
  for (const row of rows.reverse()) {
    log.beginGroup()
    noteAction(state, row, { action: 'retry', by, detail: row === root ? detail : 'with its parent' })
    writeRevival(state, row)
    if (delayMs > 0) log.write(['change', tasks.ids[row]!, { dueAtMs: Math.floor(ports.now()) + delayMs }])
    state.ready.enter(row)
    state.unwritten.hold(row)
  }
}
