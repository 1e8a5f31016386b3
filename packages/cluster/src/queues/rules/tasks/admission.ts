// The life of a task. `admission.ts` turns the frames of producers into tasks, with `kinds.ts` and
// `debouncing.ts`. `endings.ts` and `postponing.ts` decide what follows an attempt, and `deadlines.ts` ends the
// tasks that are too late for one. `dead-letters.ts` expires or revives the tasks that have failed, and
// `failure-tasks.ts` reports them. `attempt-notes.ts` and `actions.ts` write each task's history.

import { hasDeadline, type RunOptions, type TaskPlacing } from '../../../base/tasks/step-request.ts'
import { taskIdAt, type TaskId } from '../../../base/tasks/task-id.ts'
import { decodeReference } from '../../../storage/values/value-reference.ts'
import type { KindEntry, QueueEntry } from '../../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import type { Details } from '../../ledger/tasks/task-table.ts'
import {
  isCommand,
  refusedAdds,
  type Command,
  type Frame,
  type ItemStatus,
  type TaskCommand,
} from '../../model/messages.ts'
import { isStricter, withChanges, type QueueChanges } from '../../model/queue-settings.ts'
import type { AdmissionState, EndingState } from '../../state/queue-state.ts'
import { auditSettings } from './actions.ts'
import { DUPLICATE_CHECK_MS, remember } from './dead-letters.ts'
import { replacedBy } from './debouncing.ts'
import { cancelTask, endTask } from './endings.ts'
import { deliverEvent, eventProblem } from '../journals/events.ts'
import { settleDue } from '../journals/journal-news.ts'
import { internKind, makeRoomForKinds, ownOptionsOf, queueProblem } from './kinds.ts'
import { roomOf, Tier, whyFull } from '../../state/room.ts'

const NO_ROOM = 'it has no room for the event'

/** A task to add. */
export interface NewTask {
  readonly id: TaskId
  readonly kind: KindEntry
  readonly options: RunOptions
  readonly input: string
  readonly placing: TaskPlacing | undefined
  /** The start of the task's delay. */
  readonly atMs: number
  /** When the add reached the inbox. The producer already counts on such an add, so it must succeed. */
  readonly inboxAtMs?: number | undefined
  readonly parentId?: TaskId | undefined
  readonly errand?: Details['errand']
}

/** The leader cannot reach the task in question yet. */
export interface Deferral {
  readonly queue: QueueEntry
  /** Why the producer must send its add again, instead of having it deferred. */
  readonly refusal?: string | undefined
  /** Logs the add or the command, which takes effect as soon as the task is within reach. */
  defer(): void
}

/** A command, with the id and the line that it has in its frame. */
export interface SentCommand<Type extends Command = TaskCommand> {
  readonly id: TaskId
  readonly command: Type
  readonly line: string
  readonly inboxAtMs: number | undefined
}

/** Finds the tasks that a frame names, wherever they are. */
export interface TaskFinder {
  /** Returns the task that has the own id or the dedup key of this new task. */
  originalOf(task: NewTask): TaskId | Deferral | undefined
  /** Returns `NONE` if the command names no task that it could change. */
  targetOf(sent: SentCommand): Row | Deferral
}

/**
 * Applies a producer's frame once, in one commit. Returns the notes for the producer, also for a repeated frame. `inboxAtMs` is
 * when the frame was written to the inbox. Such a frame is already acknowledged, so each of its adds must succeed.
 */
export function admitFrame(
  state: AdmissionState,
  frame: Frame,
  lines: readonly string[],
  finder: TaskFinder,
  inboxAtMs?: number,
): readonly ItemStatus[] {
  const last = state.ledger.producers.get(frame.producer)
  const isForced = inboxAtMs !== undefined
  let only: ReadonlyMap<number, unknown> | undefined
  if (last !== undefined && frame.number <= last.number) {
    // If the answer was lost, the producer does not know that some adds have found no room.
    only = isForced && frame.number === last.number ? refusedAdds(frame, last.notes) : new Map()
    if (only.size === 0) return last.notes
  }
  cancelTasksOf(state, frame, finder)
  state.log.beginGroup()
  makeRoomForKinds(state, frame.kinds)
  const kinds: (KindEntry | string | undefined)[] = []
  const full = new Set<string>()
  const notes: ItemStatus[] = []
  const atMs = inboxAtMs ?? state.ports.now()
  for (const [index, item] of frame.items.entries()) {
    if (only?.has(index) === false) continue
    const id = taskIdAt(frame.firstId, index)
    const input = lines[index]!
    if (isCommand(item)) {
      notes.push(...applyCommand(state, { id, command: item, line: input, inboxAtMs }, index, finder))
      continue
    }
    const [number, placing] = typeof item === 'number' ? [item] : item
    const options = frame.kinds[number]!
    if (full.size > 0 && full.has(options.queue)) continue
    const kind = (kinds[number] ??= frame.whyFull ?? internKind(state, options, isForced))
    const status =
      typeof kind === 'string'
        ? ([index, 'full', kind] as const)
        : admit(state, { id, kind, options, input, placing, atMs, inboxAtMs }, index, finder)
    if (status === undefined) continue
    notes.push(status)
    if (status[1] === 'full') full.add(options.queue)
  }
  // Even a frame without any effect is logged. Otherwise, a late copy of it could add what its producer has given up.
  state.log.write(['frame', frame.producer, frame.number, notes])
  return notes
}

/** Cancels before the frame's commit, because a large tree needs several commits. A repeat is harmless. */
function cancelTasksOf(state: EndingState, { firstId, items }: Frame, finder: TaskFinder): void {
  for (const [index, command] of items.entries()) {
    // Commands come first in a frame.
    if (!isCommand(command)) return
    if (command.type !== 'cancel') continue
    const row = finder.targetOf({ id: taskIdAt(firstId, index), command, line: '', inboxAtMs: undefined })
    if (typeof row === 'number' && row !== NONE) cancelTask(state, row)
  }
}

export function addTask(state: AdmissionState, task: NewTask): void {
  const { id, kind, input, placing, atMs, inboxAtMs, parentId } = task
  const options = ownOptionsOf(kind, task.options)
  if ((placing ?? parentId ?? options) === undefined)
    state.log.writeAt(inboxAtMs, ['add', id, kind.number], input)
  else {
    const { delayMs = 0, key, dedupKey, dedupMs, debounceKey, ownId, trace, inputOwner } = placing ?? {}
    const dueAtMs = Math.ceil(placing?.atMs ?? (delayMs === 0 ? 0 : atMs + delayMs))
    const dedupUntilMs = dedupMs === undefined ? undefined : Math.ceil(atMs + dedupMs)
    const details: Details = { key, dedupKey, dedupUntilMs, debounceKey, trace, inputOwner, parentId }
    if (ownId !== undefined) details.ownId = ownId
    if (placing?.maxLosses !== undefined) details.maxLosses = placing.maxLosses
    if (placing?.callTimeoutMs !== undefined) details.callEndsAtMs = Math.floor(atMs + placing.callTimeoutMs)
    if (placing?.retentionMs !== undefined) details.retentionMs = placing.retentionMs
    if (placing?.deadLetterMs !== undefined) details.deadLetterMs = placing.deadLetterMs
    if (parentId !== undefined && state.tasks.details[state.tasks.rowOf(parentId)]?.isAfterFailure)
      details.isAfterFailure = true
    if (task.errand !== undefined) details.errand = task.errand
    if (options !== undefined) details.options = options
    if (placing?.atMs !== undefined) details.hasFixedStart = state.log.open.needsServerTime = true
    if (hasDeadline(placing)) {
      const { expiresInMs = Infinity, expiresAtMs = Infinity } = placing!
      details.deadlineAtMs = Math.floor(Math.min(atMs + expiresInMs, expiresAtMs + state.ready.leadMs()))
    }
    if (inputOwner !== undefined) details.inputBytes = decodeReference(input).bytes
    if (debounceKey !== undefined && placing?.orderKey === undefined) details.isUnordered = true
    const head = ['add', id, kind.number, dueAtMs, placing?.orderKey ?? debounceKey ?? null] as const
    const hasDetails = Object.values(details).some(value => value !== undefined)
    state.log.writeAt(inboxAtMs, hasDetails ? [...head, details] : head, input)
  }
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.unwritten.hold(row)
  if (placing?.orderKey !== undefined) hurryPredecessor(state, row)
}

/** A worker may hold back the result of the only task of an order key. */
function hurryPredecessor({ tasks, ready, effects }: AdmissionState, row: Row): void {
  const first = ready.order.firstBefore(row)
  if (ready.isAssigned(first) && ready.order.after(first) === row)
    effects.dispatch({ type: 'resultsAwaited', only: [tasks.kinds[first]!.id, tasks.tickets[first]!] })
}

function admit(
  state: AdmissionState,
  task: NewTask,
  index: number,
  finder: TaskFinder,
): ItemStatus | undefined {
  const { id, kind, placing, atMs } = task
  const isForced = task.inboxAtMs !== undefined
  const first = placing && finder.originalOf(task)
  if (typeof first === 'object') {
    const reason = first.refusal ?? (isForced ? undefined : whyFull(state.load, kind.queue))
    if (reason !== undefined) return [index, 'full', reason]
    first.defer()
    return undefined
  }
  if (first !== undefined) {
    addDuplicate(state, task, first, isForced)
    return [index, 'duplicate', first]
  }
  const replaced =
    placing?.debounceKey === undefined ? NONE : replacedBy(state, kind.queue, placing.debounceKey, atMs)
  const reason = isForced || replaced !== NONE ? undefined : whyFull(state.load, kind.queue)
  if (reason !== undefined) return [index, 'full', reason]
  if (replaced !== NONE) endTask(state, replaced, ['moved', String(id)])
  addTask(state, task)
  return undefined
}

/**
 * Records that an add is a duplicate. With `isInUse`, the producer never learns that, so the duplicate's id
 * must lead to the original for as long as the original lives.
 */
export function addDuplicate(
  state: AdmissionState,
  task: Pick<NewTask, 'id' | 'kind' | 'atMs'>,
  firstId: TaskId,
  isInUse: boolean,
): void {
  if (isInUse && state.ledger.has(firstId)) remember(state, task, task.atMs + DUPLICATE_CHECK_MS, { firstId })
  else state.log.write(['duplicate', task.id, task.kind.number, firstId])
}

function applyCommand(
  state: AdmissionState,
  { id, command, line, inboxAtMs }: SentCommand<Command>,
  index: number,
  finder: TaskFinder,
): ItemStatus[] {
  const isForced = inboxAtMs !== undefined
  if (command.type === 'configure') {
    const problem = isForced
      ? undefined
      : (queueProblem(state, command.queue) ?? leaseProblem(state, command.changes))
    if (problem !== undefined) return [[index, 'refused', problem]]
    const queue = state.ledger.catalogue.queue(command.queue)
    const { settings: before, periodChanges } = queue
    const sinceMs = inboxAtMs ?? Math.floor(state.ports.now())
    state.log.write(['settings', queue.name, withChanges(queue.stored, command.changes), null, sinceMs])
    if (queue.periodChanges !== periodChanges) state.ready.moveExpiries(queue)
    auditSettings(state, { ...command, by: command.by ?? 'unknown' })
    state.ready.reconsider(queue)
    if (isStricter(queue.settings, before)) {
      const backlogIds = state.ready.kindsOf(queue).map(kind => kind.id)
      state.effects.dispatch({ type: 'backlogsRestricted', backlogIds })
    }
    return []
  }
  const row = finder.targetOf({ id, command, line, inboxAtMs })
  if (typeof row === 'object') {
    const { queue } = row
    if (command.type === 'send' && !isForced) {
      const problem = eventProblem(state, NONE, command.event, line)
      if (problem !== undefined) return [[index, 'refused', problem]]
      if (roomOf(state.load, queue, Tier.resume) <= 0) return [[index, 'refused', NO_ROOM, queue.name]]
    }
    row.defer()
    return []
  }
  if (command.type === 'cancel') return []
  if (row === NONE) return [[index, 'missing']]
  const details = state.tasks.details[row]
  // The timers may not have fired yet, and the event must not overtake them.
  if (details?.journal !== undefined && details.state === undefined)
    settleDue(state, row, inboxAtMs ?? state.ports.now())
  const problem = eventProblem(state, row, command.event, line)
  if (problem !== undefined) return [[index, 'refused', problem]]
  if (!isForced && !state.flows.takesEvent(row, command.event, line))
    return [[index, 'refused', NO_ROOM, state.tasks.kinds[row]!.queue.name]]
  deliverEvent(state, row, [command.event, line], inboxAtMs)
  return []
}

/** No lease outlasts the seat of its worker. */
function leaseProblem({ ports }: AdmissionState, { leaseMs }: QueueChanges): string | undefined {
  const { seatTimeoutMs = Infinity } = ports
  if ((leaseMs ?? 0) <= seatTimeoutMs) return undefined
  return `leaseMs can be at most ${seatTimeoutMs}, because the hub gives up a worker after that time; raise its --worker-timeout`
}
