// Converts rows, shelved tasks and outcomes into one form for filters, and one for people.

import type { TaskId } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { presentDueAtMs } from '../../ledger/outcomes/expiry.ts'
import type { Ledger } from '../../ledger/ledger.ts'
import type { Outcome } from '../../ledger/outcomes/outcome.ts'
import { isGoneIn } from '../../ledger/structures/page.ts'
import type { OwnPeriods } from '../../ledger/structures/period-change.ts'
import { failedAtMsOf, placeOf } from '../../ledger/shelves/shelf-digest.ts'
import type { Shelf } from '../../ledger/tasks/shelf.ts'
import type { ShelfContent, SizedTask } from '../../ledger/shelves/shelved-tasks.ts'
import { visitTasks } from '../../ledger/tasks/task-columns.ts'
import { sizeOfTask, type Details, type TaskFields, type TaskTable } from '../../ledger/tasks/task-table.ts'
import type { TaskView } from '../../model/messages.ts'
import type { Note } from '../../model/notes.ts'
import { Phase, type ReadyTasks } from '../../ready/ready-tasks.ts'
import type { QueuePorts } from '../../state/queue-state.ts'
import type { RunningAttempts } from '../../state/running-attempts.ts'
import { inServerTime } from './server-time.ts'
import { absenceOfTask, waitsOfTask, type WaitsState } from './waits.ts'

/** All that a search may see of the state. */
export interface SearchState {
  readonly ledger: Readonly<
    Pick<Ledger, 'catalogue' | 'pages' | 'shelves' | 'outcomes' | 'outcomePages' | 'archive' | 'nextTicket'>
  >
  readonly tasks: Readonly<Pick<TaskTable, TaskColumn | `${'fields' | 'place' | 'size' | 'input' | 'row'}Of`>>
  readonly ready: WaitsState['ready'] & Pick<ReadyTasks, 'startedAtMsOf' | 'tracks'>
  readonly ports: Pick<QueuePorts, 'now' | 'stallOf' | 'absences'>
  readonly running: Pick<RunningAttempts, 'progress'>
}

type TaskColumn = 'ids' | 'tickets' | 'kinds' | 'details' | 'addedAtMs' | 'orderKeys' | 'loose' | 'loans'

export type LiveState = 'waiting' | 'delayed' | 'running' | 'parked' | 'dead'

export const STATES: Readonly<Partial<Record<Phase, LiveState>>> = {
  [Phase.unwritten]: 'waiting',
  [Phase.behind]: 'waiting',
  [Phase.ready]: 'waiting',
  [Phase.suspect]: 'waiting',
  [Phase.held]: 'waiting',
  [Phase.roomless]: 'waiting',
  [Phase.delayed]: 'delayed',
  [Phase.running]: 'running',
  [Phase.parked]: 'parked',
  [Phase.dead]: 'dead',
}

/** A copy of a task on a shelf. It is valid for as long as the ledger has the shelf. */
export interface ShelvedView extends SizedTask {
  readonly shelf: Shelf
  readonly input: string
}

export type LiveTask = Row | ShelvedView
export type FoundTask = LiveTask | Outcome

/** A task or an outcome, as filters and aggregates see it. Times are by the servers' clock. */
export interface Subject {
  readonly id: TaskId
  /** An outcome has no place, so its id stands in. */
  readonly place: number
  readonly task: string
  readonly state: TaskView['state']
  /** When the task ended, or else when it was added. */
  readonly atMs: number
  /** When the task ended, or else when its last attempt ended. */
  readonly failedAtMs: number
  readonly key: string | undefined
  readonly orderKey: string | undefined
  readonly debounceKey?: string | undefined
  readonly ownId: string | undefined
  /** The last error, as JSON. */
  readonly error: string | undefined
  readonly notes: readonly Note[] | undefined
}

function isOutcome(task: FoundTask): task is Outcome {
  return typeof task === 'object' && 'status' in task
}

/** Returns the position of a task in a list, and its size there. */
export function measure({ tasks }: SearchState, task: FoundTask): Record<'id' | 'atMs' | 'bytes', number> {
  if (typeof task === 'number') return { id: tasks.placeOf(task), atMs: 0, bytes: tasks.sizeOf(task) }
  return isOutcome(task)
    ? { id: task.id, atMs: task.endedAtMs, bytes: task.value.length + (task.flow?.input?.length ?? 0) }
    : { id: placeOf(task), atMs: 0, bytes: sizeOfTask(task, task.inputBytes) }
}

export function shelvedViewsOf(shelf: Shelf, { object, goneRows }: ShelfContent): ShelvedView[] {
  const views: ShelvedView[] = []
  visitTasks(object.columns, { kindOf: () => shelf.kind, isGone: isGoneIn(goneRows) }, (task, at) =>
    views.push(
      Object.assign(task, { shelf, input: object.inputAt(at), inputBytes: object.columns.inputBytes[at]! }),
    ),
  )
  return views
}

export function fieldsOf({ tasks }: SearchState, task: LiveTask): TaskFields {
  return typeof task === 'number' ? tasks.fieldsOf(task) : task
}

/** Like `ReadyTasks.dueAtMsOf`. */
export function dueAtMsOf({ ready }: SearchState, task: TaskFields): number {
  return task.details?.hasFixedStart ? task.dueAtMs + ready.leadMs() : presentDueAtMs(task)
}

/** Returns `undefined` for a remembered row, the row of a shelf, and an expired outcome. */
export function stateOf(state: SearchState, task: FoundTask): TaskView['state'] | undefined {
  if (isOutcome(task)) return task.expiresAtMs > state.ports.now() ? task.status : undefined
  const stored = (typeof task === 'number' ? state.tasks.details[task] : task.details)?.state
  if (stored !== undefined) return stored === 'dead' ? stored : undefined
  if (typeof task === 'number') return STATES[state.ready.phaseOf(task)]
  const isDelayed = task.shelf.summary.state === 'delayed' && dueAtMsOf(state, task) > state.ports.now()
  return isDelayed ? 'delayed' : 'waiting'
}

export function subjectOf(state: SearchState, task: FoundTask): Subject {
  if (isOutcome(task)) return subjectOfOutcome(task, state.ready.leadMs())
  const fields = fieldsOf(state, task)
  const { id, kind, addedAtMs, orderKey, details } = fields
  const leadMs = state.ready.leadMs()
  return {
    id,
    place: placeOf(fields),
    task: kind.kind.task,
    state: stateOf(state, task)!,
    atMs: (details?.endedAtMs ?? addedAtMs) - leadMs,
    failedAtMs: failedAtMsOf(fields) - leadMs,
    key: details?.key,
    orderKey,
    debounceKey: details?.debounceKey,
    ownId: details?.ownId,
    error: details?.error,
    notes: details?.history?.notes,
  }
}

function subjectOfOutcome(outcome: Outcome, leadMs: number): Subject {
  const { id, name, status, value, endedAtMs, flow } = outcome
  return {
    id,
    place: id,
    task: name.task,
    state: status,
    atMs: endedAtMs - leadMs,
    failedAtMs: endedAtMs - leadMs,
    key: flow?.key,
    orderKey: flow?.orderKey,
    debounceKey: flow?.debounceKey,
    ownId: flow?.ownId,
    error: status === 'failed' ? value : undefined,
    notes: flow?.history,
  }
}

function inputOf({ tasks }: SearchState, task: LiveTask): string | undefined {
  if (typeof task !== 'number') return task.input
  return tasks.loans.isUnread(task) ? undefined : tasks.inputOf(task)
}

/** Returns a task as lists show it. The input is absent while the task's loan is unread. */
export function viewOf(state: SearchState, task: FoundTask): TaskView {
  return { ...fullViewOf(state, task), journal: undefined, history: undefined }
}

/** Like `viewOf`, with the journal and the history. `running` is the note of a running attempt. */
export function fullViewOf(state: SearchState, task: FoundTask, running?: Note): TaskView {
  const view = isOutcome(task) ? viewOfOutcome(task) : viewOfLive(state, task)
  const history = running === undefined ? view.history : [...(view.history ?? []), running]
  return inServerTime({ ...view, ...latestOf(state, task, view), history }, state.ready.leadMs())
}

/** Returns the start of the latest attempt, and the latest progress of any attempt. */
function latestOf(
  { tasks, ready, running }: SearchState,
  task: FoundTask,
  view: TaskView,
): Pick<TaskView, 'startedAtMs' | 'progress'> {
  const attempts = view.history?.filter(note => note.type === 'attempt') ?? []
  let progress = attempts.findLast(({ log }) => log?.progress !== undefined)?.log!.progress
  // A flow that parks usually leaves no note.
  let startedAtMs = attempts.at(-1)?.startedAtMs ?? view.journal?.[0]?.startedAtMs
  if (isOutcome(task) && task.runMs !== undefined) startedAtMs = task.endedAtMs - task.runMs
  else if (typeof task === 'number' && view.state === 'running') {
    startedAtMs = Math.floor(ready.startedAtMsOf(task))
    progress = running.progress.get(tasks.tickets[task]!) ?? progress
  }
  return { startedAtMs: startedAtMs && Math.max(startedAtMs, view.addedAtMs), progress: progress?.[1] }
}

function optionsOf(
  kind: Outcome['name'],
  {
    options: own,
    maxLosses,
    retentionMs,
    deadLetterMs,
  }: Pick<Details, 'options' | 'maxLosses' | keyof OwnPeriods>,
): TaskView['options'] {
  const { attempts, backoff, timeoutMs, priority } = own ?? kind
  return attempts === undefined
    ? undefined
    : {
        attempts,
        maxLosses,
        backoff,
        timeoutMs,
        priority: priority || undefined,
        needs: kind.needs,
        retentionMs,
        deadLetterMs,
      }
}

function viewOfOutcome({ id, name, status, value, attempts, addedAtMs, endedAtMs, flow }: Outcome): TaskView {
  const { queue, task } = name
  const text = status === 'failed' ? { error: value } : status === 'cancelled' ? {} : { result: value }
  const { maxLosses, retentionMs, deadLetterMs, ...extras }: Partial<NonNullable<typeof flow>> = flow ?? {}
  const options = optionsOf(name, { options: flow?.options, maxLosses, retentionMs, deadLetterMs })
  return { id, queue, task, state: status, attempts, addedAtMs, endedAtMs, ...text, ...extras, options }
}

function viewOfLive(state: SearchState, task: LiveTask): TaskView {
  const fields = fieldsOf(state, task)
  const { id, kind, addedAtMs, orderKey, details = {} } = fields
  const { attempts = 0, endedAtMs, key, ownId, restarts, parentId, error, options = kind.kind } = details
  const own = stateOf(state, task)!
  const row = typeof task === 'number' ? task : NONE
  return {
    id,
    queue: kind.kind.queue,
    task: kind.kind.task,
    state: own,
    attempts,
    addedAtMs,
    dueAtMs: own === 'delayed' || own === 'dead' ? dueAtMsOf(state, fields) || undefined : undefined,
    expiresAtMs: details.deadlineAtMs,
    endedAtMs,
    waits:
      own === 'waiting' || own === 'delayed'
        ? waitsOfTask(state, fields, row, dueAtMsOf(state, fields))
        : undefined,
    absence: own === 'running' ? absenceOfTask(state, row) : undefined,
    orderKey,
    key,
    debounceKey: details.debounceKey,
    ownId,
    priority: options.priority || undefined,
    options: optionsOf(kind.kind, details),
    restarts,
    parentId,
    input: inputOf(state, task),
    error,
    journal: details.journal?.entries,
    history: details.history?.notes,
  }
}
