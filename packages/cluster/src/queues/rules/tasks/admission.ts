import type { RunOptions, TaskPlacing } from '../../../tasks/step-request.ts'
import { taskIdAt, type TaskId } from '../../../tasks/task-id.ts'
import { decodeReference } from '../../../values/value-reference.ts'
import type { KindEntry } from '../../ledger/catalogue.ts'
import { NONE } from '../../ledger/columns.ts'
import { nameFingerprint } from '../../ledger/fingerprints.ts'
import { Shelf } from '../../ledger/shelf.ts'
import type { Details } from '../../ledger/task-table.ts'
import { isCommand, refusedAdds, type Command, type Frame, type ItemStatus } from '../../model/messages.ts'
import { isStricter, withChanges } from '../../model/queue-settings.ts'
import type { KnownNames } from '../../shelf/shelved-names.ts'
import { auditSettings } from './actions.ts'
import { DUPLICATE_CHECK_MS, remember } from './dead-letters.ts'
import { replacedBy } from './debouncing.ts'
import { deferCommand, indexDeferred, targetOf } from '../cold/deferring.ts'
import { cancelTask, endTask } from './endings.ts'
import { deliverEvent, eventProblem } from '../journals/events.ts'
import { settleDue } from '../journals/journal-news.ts'
import { internKind, makeRoomForKinds, ownOptionsOf, queueProblem } from './kinds.ts'
import { firstWithNames } from './own-ids.ts'
import type { QueueState } from '../../state/queue-state.ts'
import { roomOf, Tier, whyFull } from '../../state/room.ts'

const NO_ROOM = 'it has no room for the event'

/** A task to add. */
export interface NewTask {
  readonly id: TaskId
  readonly kind: KindEntry
  readonly options: RunOptions
  readonly input: string
  readonly placing: TaskPlacing | undefined
  /** Its delay counts from here. */
  readonly atMs: number
  /** Set if it comes from the inbox. Its add is then acknowledged, and must succeed. */
  readonly inboxAtMs?: number | undefined
  readonly parentId?: TaskId | undefined
  readonly errand?: Details['errand']
}

/** What the leader has learned from the store for a frame. */
export interface ShelfAdvice {
  readonly known: KnownNames
  /** Whether an add that needs a further shelf goes back to its producer. Otherwise it becomes a deferred command. */
  readonly isPatient: boolean
}

/**
 * Applies a producer's frame once, in one commit. Returns the notes for the producer, also for a repeated frame. `inboxAtMs` is
 * when the frame was written to the inbox. Such a frame is already acknowledged, so each of its adds must succeed.
 */
export function admitFrame(
  state: QueueState,
  frame: Frame,
  lines: readonly string[],
  inboxAtMs?: number,
  advice?: ShelfAdvice,
): readonly ItemStatus[] {
  const last = state.ledger.producers.get(frame.producer)
  const isForced = inboxAtMs !== undefined
  let only: ReadonlyMap<number, unknown> | undefined
  if (last !== undefined && frame.number <= last.number) {
    // If the answer was lost, the producer does not know that some adds have found no room.
    only = isForced && frame.number === last.number ? refusedAdds(frame, last.notes) : new Map()
    if (only.size === 0) return last.notes
  }
  cancelTasksOf(state, frame)
  state.log.beginGroup()
  makeRoomForKinds(state, frame.kinds)
  const kinds: (KindEntry | string | undefined)[] = []
  const full = new Set<string>()
  const notes: ItemStatus[] = []
  const atMs = inboxAtMs ?? state.ports.now()
  for (const [index, item] of frame.items.entries()) {
    if (only?.has(index) === false) continue
    if (isCommand(item)) {
      notes.push(
        ...applyCommand(
          state,
          { id: taskIdAt(frame.firstId, index), command: item, line: lines[index]! },
          index,
          inboxAtMs,
          advice,
        ),
      )
      continue
    }
    const [number, placing] = typeof item === 'number' ? [item] : item
    const { queue } = frame.kinds[number]!
    if (full.size > 0 && full.has(queue)) continue
    const kind = (kinds[number] ??= internKind(state, frame.kinds[number]!, isForced))
    const status =
      typeof kind === 'string'
        ? ([index, 'full', kind] as const)
        : admit(
            state,
            {
              id: taskIdAt(frame.firstId, index),
              kind,
              options: frame.kinds[number]!,
              input: lines[index]!,
              placing,
              atMs,
              inboxAtMs,
            },
            index,
            advice,
          )
    if (status === undefined) continue
    notes.push(status)
    if (status[1] === 'full') full.add(queue)
  }
  // Even a frame without any effect is logged. Otherwise, a late copy of it could add what its producer has given up.
  state.log.write(['frame', frame.producer, frame.number, notes])
  return notes
}

/** A tree of tasks may need several commits, so this happens before the frame's commit. Repeating it does no harm. */
function cancelTasksOf(state: QueueState, { items }: Frame): void {
  for (const item of items) {
    // Commands come first in a frame.
    if (!isCommand(item)) return
    const row = item.type === 'cancel' ? targetOf(state, item, { atMs: state.ports.now() }) : NONE
    if (row !== NONE && !(row instanceof Shelf)) cancelTask(state, row)
  }
}

export function addTask(state: QueueState, task: NewTask): void {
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
    if (task.errand !== undefined) details.errand = task.errand
    if (options !== undefined) details.options = options
    if (placing?.atMs !== undefined) details.hasFixedStart = state.log.open.needsServerTime = true
    if (inputOwner !== undefined) details.inputBytes = decodeReference(input).bytes
    // A change waits behind the running task with its key.
    const head = ['add', id, kind.number, dueAtMs, placing?.orderKey ?? debounceKey ?? null] as const
    state.log.writeAt(
      inboxAtMs,
      (key ??
        dedupKey ??
        debounceKey ??
        ownId ??
        trace ??
        inputOwner ??
        parentId ??
        options ??
        placing?.atMs) === undefined
        ? head
        : [...head, details],
      input,
    )
  }
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.hold(row)
}

function admit(
  state: QueueState,
  task: NewTask,
  index: number,
  advice: ShelfAdvice | undefined,
): ItemStatus | undefined {
  const { id, kind, placing, atMs } = task
  const isForced = task.inboxAtMs !== undefined
  if (placing?.ownId !== undefined && !isForced && state.oldNodes.reason !== undefined)
    return [index, 'full', `own ids cannot be used ${state.oldNodes.reason}`, 'ownIds']
  const first = placing && firstWithNames(state, kind.queue, placing, { atMs, known: advice?.known })
  if (first instanceof Shelf) {
    const reason =
      advice?.isPatient === true
        ? 'the leader still compares its adds with the store'
        : isForced
          ? undefined
          : whyFull(state, kind.queue)
    if (reason !== undefined) return [index, 'full', reason]
    deferAdd(state, task, first)
    return undefined
  }
  if (first !== undefined) {
    addDuplicate(state, task, first, isForced)
    return [index, 'duplicate', first]
  }
  const replaced =
    placing?.debounceKey === undefined ? NONE : replacedBy(state, kind.queue, placing.debounceKey, atMs)
  const reason = isForced || replaced !== NONE ? undefined : whyFull(state, kind.queue)
  if (reason !== undefined) return [index, 'full', reason]
  if (replaced !== NONE) endTask(state, replaced, ['moved', String(id)])
  addTask(state, task)
  return undefined
}

/** `isInUse`: its producer gets no answer, and goes on using the id of the duplicate. */
export function addDuplicate(
  state: QueueState,
  task: Pick<NewTask, 'id' | 'kind' | 'atMs'>,
  firstId: TaskId,
  isInUse: boolean,
): void {
  if (isInUse && state.ledger.has(firstId)) remember(state, task, task.atMs + DUPLICATE_CHECK_MS, { firstId })
  else state.log.write(['duplicate', task.id, task.kind.number, firstId])
}

/** The task takes its place at once, but cannot start before the shelf has shown that it is no duplicate. */
function deferAdd(state: QueueState, task: NewTask, shelf: Shelf): void {
  const { tasks, deferred } = state
  const [{ queue }, key] = [task.kind, task.placing!.dedupKey]
  // A task in the ledger that holds the key now may have ended by then.
  const isSettled =
    key !== undefined && deferred.shelfOfName(nameFingerprint(queue, 'dedupKey', key)) === undefined
  const firstId = isSettled ? tasks.ids[queue.dedupKeys.holderOf(tasks, key, task.atMs)] : undefined
  addTask(state, { ...task, errand: { type: 'add', firstId } })
  deferred.wait(indexDeferred(state, tasks.rowOf(task.id)), shelf)
}

function applyCommand(
  state: QueueState,
  { id, command, line }: { readonly id: TaskId; readonly command: Command; readonly line: string },
  index: number,
  inboxAtMs: number | undefined,
  advice: ShelfAdvice | undefined,
): ItemStatus[] {
  const isForced = inboxAtMs !== undefined
  if (command.type === 'configure') {
    const problem = isForced ? undefined : queueProblem(state, command.queue)
    if (problem !== undefined) return [[index, 'refused', problem]]
    const queue = state.ledger.catalogue.queue(command.queue)
    const before = queue.settings
    state.log.write(['settings', queue.name, withChanges(queue.stored, command.changes)])
    auditSettings(state, command)
    state.ready.reconsider(queue)
    if (isStricter(queue.settings, before)) {
      const backlogIds = [...state.ready.tracks.keys()].flatMap(kind => (kind.queue === queue ? kind.id : []))
      state.effects.push({ type: 'dispatch', event: { type: 'backlogsRestricted', backlogIds } })
    }
    return []
  }
  const row = targetOf(state, command, { atMs: inboxAtMs ?? state.ports.now(), known: advice?.known })
  if (row instanceof Shelf) {
    const { queue } = row.kind
    if (command.type === 'send' && !isForced) {
      const problem = eventProblem(state, NONE, command.event, line)
      if (problem !== undefined) return [[index, 'refused', problem]]
      if (roomOf(state, queue, Tier.resume) <= 0) return [[index, 'refused', NO_ROOM, queue.name]]
    }
    deferCommand(state, { id, command, line }, row, inboxAtMs)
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
