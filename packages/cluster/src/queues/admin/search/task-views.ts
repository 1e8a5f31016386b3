// What people see of a task that has no outcome. It is the same for a row and for a task on a shelf.

import type { Row } from '../../ledger/columns.ts'
import { isGoneIn } from '../../ledger/page.ts'
import { failedAtMsOf, placeOf } from '../../ledger/shelf-digest.ts'
import type { Shelf } from '../../ledger/shelf.ts'
import type { ShelfContent } from '../../ledger/shelved-tasks.ts'
import { visitTasks } from '../../ledger/task-columns.ts'
import type { TaskFields } from '../../ledger/task-table.ts'
import type { TaskView } from '../../model/messages.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { QueueState } from '../../state/queue-state.ts'
import type { Subject } from './task-matching.ts'

export type LiveState = 'waiting' | 'delayed' | 'running' | 'parked' | 'dead'

export const STATES: Readonly<Partial<Record<Phase, LiveState>>> = {
  [Phase.unwritten]: 'waiting',
  [Phase.behind]: 'waiting',
  [Phase.ready]: 'waiting',
  [Phase.suspect]: 'waiting',
  [Phase.roomless]: 'waiting',
  [Phase.delayed]: 'delayed',
  [Phase.running]: 'running',
  [Phase.parked]: 'parked',
  [Phase.dead]: 'dead',
}

/** A copy of a task that stays on its shelf. It is true for as long as the ledger has the shelf. */
export interface ShelvedView extends TaskFields {
  readonly shelf: Shelf
  readonly input: string
}

export type FoundTask = Row | ShelvedView

export function shelvedViewsOf(shelf: Shelf, { object, goneRows }: ShelfContent): ShelvedView[] {
  const views: ShelvedView[] = []
  visitTasks(object.columns, { kindOf: () => shelf.kind, isGone: isGoneIn(goneRows) }, (task, at) =>
    views.push(Object.assign(task, { shelf, input: object.inputAt(at) })),
  )
  return views
}

export function fieldsOf({ tasks }: QueueState, task: FoundTask): TaskFields {
  return typeof task === 'number' ? tasks.fieldsOf(task) : task
}

/** Like `ReadyTasks.dueAtMsOf`. */
export function dueAtMsOf({ ready }: QueueState, { dueAtMs, details }: TaskFields): number {
  return details?.hasFixedStart ? dueAtMs + ready.leadMs() : dueAtMs
}

/** Returns `undefined` for what only remembers a key, and for the row of a shelf. */
export function stateOf(state: QueueState, task: FoundTask): LiveState | undefined {
  const stored = (typeof task === 'number' ? state.tasks.details[task] : task.details)?.state
  if (stored !== undefined) return stored === 'dead' ? stored : undefined
  if (typeof task === 'number') return STATES[state.ready.phaseOf(task)]
  const isDelayed = task.shelf.summary.state === 'delayed' && dueAtMsOf(state, task) > state.ports.now()
  return isDelayed ? 'delayed' : 'waiting'
}

export function subjectOf(state: QueueState, task: FoundTask): Subject {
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
    ownId: details?.ownId,
    error: details?.error,
    notes: details?.history?.notes,
  }
}

function inputOf({ tasks }: QueueState, task: FoundTask): string | undefined {
  if (typeof task !== 'number') return task.input
  return tasks.loans.isUnread(task) ? undefined : tasks.inputOf(task)
}

/** It has no journal and no history, and no input while its loan is unread. Its times are by the clock of the queues. */
export function viewOf(state: QueueState, task: FoundTask): TaskView {
  const fields = fieldsOf(state, task)
  const { id, kind, addedAtMs, orderKey, details = {} } = fields
  const { attempts = 0, endedAtMs, key, ownId, restarts, parentId, error, options = kind.kind } = details
  const own = stateOf(state, task)!
  return {
    id,
    queue: kind.kind.queue,
    task: kind.kind.task,
    state: own,
    attempts,
    addedAtMs,
    dueAtMs: own === 'delayed' || own === 'dead' ? dueAtMsOf(state, fields) || undefined : undefined,
    endedAtMs,
    orderKey,
    key,
    ownId,
    priority: options.priority || undefined,
    restarts,
    parentId,
    input: inputOf(state, task),
    error,
  }
}
