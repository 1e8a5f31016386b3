// An action on many tasks has two passes: the caller selects the targets, and then sends them back in slices.
// The leader keeps nothing between two requests. So each request is short, and the next leader can go on.

import { formatTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { FIRST_ROW, NONE, type Row } from '../ledger/structures/columns.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type {
  Applied,
  ApplyRequest,
  BulkAction,
  ControlRequest,
  DiscardShelvesRequest,
  Removal,
  ShelfTarget,
  Target,
} from '../model/control.ts'
import { BATCH_BYTES } from '../model/limits.ts'
import type { DeadLetterRequest, Swept } from '../model/messages.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import { releaseJobs } from '../rules/journals/child-jobs.ts'
import { audit, noteAction } from '../rules/tasks/actions.ts'
import { applyChanges, isDelayed } from './changing.ts'
import { expireTask, removeTask, revive } from '../rules/tasks/dead-letters.ts'
import { replaceInsteadOfRetry } from '../rules/tasks/debouncing.ts'
import { endOwnHold } from '../rules/tasks/postponing.ts'
import { cancelTask, withDependants } from '../rules/tasks/endings.ts'
import type { QueueState } from '../state/queue-state.ts'
import { shelvesOf } from '../shelf/shelf-counts.ts'
import { shortenBackoffs } from '../rules/flows/step-runs.ts'
import { eraseTask } from './removals.ts'
import { matcherOf } from './search/task-matching.ts'
import { dueAtMsOf, fieldsOf, type LiveTask, type SearchState } from './search/task-views.ts'

/** How many remembered keys one request removes. */
const SLICE_TASKS = 5_000
/** One request ends when it has logged this much, or has changed tasks of this size. */
const SLICE_BYTES = 4 * BATCH_BYTES
/** A request stops dropping whole shelves when they have this many tasks. */
const MAX_DROPPED = 100_000
/** Bounds the size of an answer. Further children count only while the ledger has their outcomes. */
const MAX_REPORTED_CHILDREN = 100_000
/** How many shelves an action brings back at once. */
const MAX_AHEAD = 3

function fits(state: QueueState, action: BulkAction, task: LiveTask): boolean {
  if (action === 'remove') return true
  if (action !== 'runNow')
    return fieldsOf(state, task).details?.state === (action === 'cancel' ? undefined : 'dead')
  return typeof task === 'number' ? isDelayed(state, task) : dueAtMsOf(state, task) > state.ports.now()
}

/** Returns `undefined` if the action does not apply to the task. */
export function targetOf(state: QueueState, action: BulkAction, task: LiveTask): Target | undefined {
  if (!fits(state, action, task)) return undefined
  const { id, ticket, orderKey, details } = fieldsOf(state, task)
  if (typeof task === 'number') return details?.parentId === undefined ? [id, ticket] : [id, ticket, 'child']
  const keepsOrder = orderKey !== undefined && action !== 'discard' && action !== 'runNow'
  return keepsOrder ? [id, ticket] : [id, ticket, state.tasks.tickets[task.shelf.row]!]
}

export function shelfTargetOf({ tasks }: SearchState, { row, summary }: Shelf): ShelfTarget {
  return [tasks.ids[row]!, summary.firstId, summary.count]
}

/** Returns the first few shelves with these tasks, after `undefined` if the first task is on no shelf. */
export function shelvesWith({ ledger, tasks }: SearchState, ids: readonly TaskId[]): (Shelf | undefined)[] {
  const found: (Shelf | undefined)[] = []
  const known = new Set<TaskId>()
  for (const id of ledger.shelves.size === 0 ? [] : ids) {
    const shelf = known.has(id) || tasks.rowOf(id) !== NONE ? undefined : ledger.shelves.withId(id)
    for (const each of shelf?.ids() ?? []) known.add(each)
    const wanted = shelf?.summary.state === 'remembered' ? undefined : shelf
    if ((wanted !== undefined || found.length === 0) && found.push(wanted) === MAX_AHEAD) break
  }
  return found
}

/** Skips each target that no longer matches. Stops at the first that is on a shelf. */
export function applyToTargets(state: QueueState, shelving: Shelving, request: ApplyRequest): Applied {
  const { action, queue, filter, targets, spread, total, by } = request
  const { ledger, tasks, log } = state
  if (state.load.isCongested) return { handled: 0, count: 0 }
  const matches = matcherOf(state, { queue, filter })
  // A cancellation changes the states of other tasks, so the filter sees all targets first.
  const isMatch = targets.map(([id]) => ledger.find(id) !== NONE && matches(ledger.find(id)))
  const maxBytes = log.unwrittenBytes + tasks.unpagedBytes + SLICE_BYTES
  const cancelledBefore = new Set(request.cancelledChildren)
  const children: TaskId[][] = []
  const cancels = action === 'cancel' || action === 'remove'
  let [handled, count] = [0, 0]
  for (; handled < targets.length && log.unwrittenBytes + tasks.unpagedBytes < maxBytes; handled++) {
    // The next fold writes each revived task again.
    if (action === 'retry' && state.load.isFoldFull) break
    const target = targets[handled]!
    const row = ledger.find(target[0])
    const shelf = row === NONE ? ledger.shelves.withId(target[0]) : undefined
    if (shelf !== undefined && shelf.summary.state !== 'remembered') {
      if (shelving.problemOf(shelf) === undefined) break
      continue
    }
    // The worker has not said whether the task still waits, and the filter depends on that.
    if (filter.state !== undefined && row !== NONE && state.ready.phaseOf(row) === Phase.held) break
    // A dead letter with another ticket has been retried meanwhile, and has died again.
    const isSame = cancels || tasks.tickets[row] === target[1]
    if (row !== NONE && isMatch[handled]! && isSame && fits(state, action, row)) {
      if (cancels) children.push(cancelledWith(state, row))
      act(state, row, request, spread && Math.round(spread.firstMs + handled * spread.stepMs))
      count++
    } else if (cancelledBefore.has(target[0]) || isDone(state, action, target)) {
      // The removal of its parent has only cancelled it.
      if (action === 'remove') eraseTask(state, target[0], by)
      count++
    }
  }
  // The caller repeats a request that has handled nothing.
  if (total !== undefined && handled > 0)
    audit(state, { by, action: request.auditAs ?? `queue.${action}All`, subject: queue, count: total })
  const reported = children.flat().slice(0, MAX_REPORTED_CHILDREN)
  return { handled, count, ...(reported.length > 0 && { cancelledChildren: reported }) }
}

/** Returns the other tasks of its queue that the cancellation of `root` ends. */
function cancelledWith(state: QueueState, root: Row): TaskId[] {
  const { details, kinds, ids } = state.tasks
  if (details[root]?.state === 'dead') return []
  return withDependants(state, root)
    .filter(row => row !== root && details[row]?.state !== 'dead' && kinds[row]!.queue === kinds[root]!.queue)
    .map(row => ids[row]!)
}

/** Skips each shelf that has returned, because a selection finds its tasks. */
export function discardShelves(
  state: QueueState,
  shelving: Shelving,
  request: DiscardShelvesRequest,
): Applied {
  const { queue, targets, total, by } = request
  const { ledger, tasks } = state
  let [handled, count] = [0, 0]
  for (; handled < targets.length && count < MAX_DROPPED; handled++) {
    const [id, sampleId, size] = targets[handled]!
    const shelf = ledger.shelves.at(tasks.rowOf(id))
    if (shelf !== undefined) discardShelf(state, shelving, shelf)
    // The last leader may have discarded it.
    if (tasks.rowOf(sampleId) === NONE && ledger.shelves.withId(sampleId) === undefined) count += size
  }
  if (total !== undefined)
    audit(state, { by, action: request.auditAs ?? 'queue.discardAll', subject: queue, count: total })
  return { handled, count }
}

/** Removes the remembered keys of a queue without tasks, some in each request, and then the queue. */
export function removeQueue(
  state: QueueState,
  shelving: Shelving,
  request: Extract<ControlRequest, { readonly type: 'removeQueue' }>,
): Removal {
  const { queue: name, from, by } = request
  const { ledger, tasks, log } = state
  const queue = ledger.catalogue.queues.get(name)
  if (queue === undefined) return 'removed'
  const kinds = [...ledger.catalogue.kinds.values()].filter(kind => kind.queue === queue)
  const shelves = [...shelvesOf(ledger.shelves, queue)]
  // No action can reach the tasks of a lost object, so they are removed with their queue.
  const hasTasks = (shelf: Shelf): boolean =>
    shelf.summary.state !== 'remembered' && shelving.problemOf(shelf) === undefined
  const rows = kinds.reduce((sum, kind) => sum + kind.tasks, 0)
  if (rows > queue.rememberedKeys + shelves.length || shelves.some(hasTasks)) return 'hasTasks'
  let dropped = 0
  for (const shelf of shelves) {
    if (dropped >= MAX_DROPPED) return from
    dropped += shelf.summary.count
    shelving.drop(shelf)
  }
  let left = SLICE_TASKS
  for (let row = from as Row; queue.rememberedKeys > 0; row++) {
    // A new leader numbers its rows differently, so start again.
    if (row >= tasks.kinds.length) return FIRST_ROW
    if (tasks.kinds[row]?.queue !== queue) continue
    if (left-- === 0) return row
    // The id of a duplicate from the inbox must still lead to the outcome of its first task.
    if (tasks.details[row]!.firstId === undefined) removeTask(state, row)
    else expireTask(state, row)
  }
  log.beginGroup()
  log.write(['removeQueue', name])
  for (const kind of kinds) state.kinds.close(kind)
  audit(state, { by, action: 'queue.remove', subject: name })
  return 'removed'
}

/** Removes the dead letters of a shelf, without reading them. */
function discardShelf(state: QueueState, shelving: Shelving, shelf: Shelf): void {
  state.feeds.onDiscarded(shelf)
  shelving.drop(shelf)
  if (state.jobsOfTasks.size > 0) for (const id of shelf.ids()) releaseJobs(state, id)
}

/** Retries or discards one dead letter. */
export function applyToDeadLetter(state: QueueState, request: DeadLetterRequest): Swept {
  const { type, queue, id, by } = request
  const row = state.ledger.find(id)
  if (state.tasks.details[row]?.state !== 'dead' || state.tasks.kinds[row]!.queue.name !== queue)
    return { count: 0 }
  act(state, row, { action: type, by })
  audit(state, { by, action: `task.${type}`, subject: formatTaskId(id), queue })
  return { count: 1 }
}

function act(
  state: QueueState,
  row: Row,
  { action, by }: Pick<ApplyRequest, 'action' | 'by'>,
  delayMs?: number,
): void {
  switch (action) {
    case 'cancel':
      return cancelTask(state, row, by)
    case 'remove':
      return eraseTask(state, state.tasks.ids[row]!, by)
    case 'discard':
      return removeTask(state, row)
    case 'retry':
      if (!replaceInsteadOfRetry(state, row, by)) revive(state, row, { by, delayMs })
      return
    case 'runNow': {
      const leftMs = Math.max(0, Math.floor(state.ready.dueAtMsOf(row) - state.ports.now()))
      state.log.beginGroup()
      noteAction(state, row, { action: 'change', by, detail: 'run now' })
      endOwnHold(state, row)
      shortenBackoffs(state, row, delayMs)
      return applyChanges(state, row, { delayMs: Math.min(delayMs ?? 0, leftMs) })
    }
  }
}

/** Whether the action has reached this target already: through its parent, or under the last leader. */
function isDone({ ledger, tasks }: QueueState, action: BulkAction, [id, ticket]: Target): boolean {
  const row = ledger.find(id)
  if (action === 'cancel' || action === 'remove') return ledger.outcomeOf(id)?.status === 'cancelled'
  if (action === 'discard') return row === NONE && ledger.outcomeOf(id) === undefined
  return row === NONE ? ledger.outcomeOf(id) !== undefined : tasks.tickets[row] !== ticket
}
