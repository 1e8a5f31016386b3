import { formatTaskId, type TaskId } from '../../tasks/task-id.ts'
import type { KindEntry } from '../ledger/catalogue.ts'
import { FIRST_ROW, type Row } from '../ledger/columns.ts'
import type { Details } from '../ledger/task-table.ts'
import type { Request, Swept } from '../model/messages.ts'
import { audit, noteAction, UNKNOWN_ACTOR } from './actions.ts'
import { releaseJobs } from './child-jobs.ts'
import type { QueueState } from './queue-state.ts'
import { deadChildrenOf, writeRevival } from './repeats.ts'

/** One request handles at most this many dead letters, so that it blocks the leader only briefly. */
const MAX_SWEPT = 10_000
/** How often the leader looks whether the id of a duplicate is still needed. It then becomes an outcome. */
export const DUPLICATE_CHECK_MS = 60_000

/** Runs dead letters again, or removes them. A task that dies again meanwhile has a later ticket, and stays dead. */
export function sweepDeadLetters(
  state: QueueState,
  request: Extract<Request, { type: 'retry' | 'discard' }>,
): Swept {
  const { tasks, ledger } = state
  const { type, queue, id, before = ledger.nextTicket, by = UNKNOWN_ACTOR } = request
  const isWanted = (row: Row): boolean =>
    tasks.details[row]?.state === 'dead' &&
    tasks.kinds[row]!.queue.name === queue &&
    tasks.tickets[row]! < before
  const found: Row[] = []
  if (id !== undefined) found.push(...[ledger.find(id)].filter(isWanted))
  else for (let row = FIRST_ROW; row < tasks.kinds.length; row++) if (isWanted(row)) found.push(row)
  // The tasks of an order key keep their order.
  const rows = found.sort((a, b) => tasks.placeOf(a) - tasks.placeOf(b)).slice(0, MAX_SWEPT)
  let count = 0
  for (const row of rows) {
    // The next fold writes each revived task again.
    if (id === undefined && type === 'retry' && state.isFoldFull) break
    if (type === 'discard') removeTask(state, row)
    else if (isWanted(row)) revive(state, row, { by })
    count++
  }
  if (found.length > 0 && request.before === undefined) {
    if (id !== undefined) audit(state, { by, action: `task.${type}`, subject: formatTaskId(id), queue })
    else audit(state, { by, action: `dead-letters.${type}`, subject: queue, count: found.length })
  }
  return { count, before: found.length > count ? before : undefined }
}

/** The time of a dead letter or of a remembered row is over. */
export function expireTask(state: QueueState, row: Row): void {
  const { tasks, ledger, ports } = state
  const [id, kind] = [tasks.ids[row]!, tasks.kinds[row]!]
  const { firstId, dedupKey, dedupUntilMs = 0 } = tasks.details[row]!
  if (firstId !== undefined && ledger.has(firstId))
    return state.scheduler.timers.set(row, ports.now() + DUPLICATE_CHECK_MS)
  removeTask(state, row)
  if (firstId !== undefined) state.log.write(['duplicate', id, kind.number, firstId])
  else if (dedupUntilMs > ports.now()) remember(state, { id, kind }, dedupUntilMs, { dedupKey, dedupUntilMs })
}

/** Keeps these details under the id of a task that will never run. */
export function remember(
  state: QueueState,
  { id, kind }: { readonly id: TaskId; readonly kind: KindEntry },
  untilMs: number,
  details: Details,
): void {
  state.log.write(['add', id, kind.number, Math.ceil(untilMs), null, { state: 'remembered', ...details }])
  const row = state.tasks.rowOf(id)
  state.scheduler.enter(row)
  state.hold(row)
}

/** Removes a dead letter or a remembered row. */
export function removeTask(state: QueueState, row: Row): void {
  state.log.beginGroup()
  state.scheduler.withdraw(row)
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

/** A task goes on from what has failed. Its failed children go on too, and go first, so that it never waits for a dead child. */
export function revive(state: QueueState, root: Row, { by, detail, delayMs = 0, except }: Revival): void {
  const { tasks, log, ports } = state
  const rows = [root]
  for (const row of rows)
    rows.push(...deadChildrenOf(state, row).filter(child => except?.has(tasks.ids[child]!) !== true))
  for (const row of rows.reverse()) {
    log.beginGroup()
    noteAction(state, row, { action: 'retry', by, detail: row === root ? detail : 'with its parent' })
    writeRevival(state, row)
    if (delayMs > 0) log.write(['change', tasks.ids[row]!, { dueAtMs: Math.floor(ports.now()) + delayMs }])
    state.scheduler.enter(row)
    state.hold(row)
  }
}
