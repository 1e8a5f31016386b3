// An action on many tasks has two passes: the caller selects the targets, and then sends them back in slices. The leader keeps
// nothing between two requests. So each request is short, and the next leader can go on.

import { FIRST_ROW, NONE, type Row } from '../ledger/columns.ts'
import type {
  Applied,
  ApplyRequest,
  ControlRequest,
  Removal,
  Selected,
  Selection,
  Target,
} from '../model/control.ts'
import { BATCH_BYTES } from '../model/limits.ts'
import { audit, noteAction } from './actions.ts'
import { applyChanges, isDelayed } from './changing.ts'
import { expireTask, removeTask, revive } from './dead-letters.ts'
import { cancelTask } from './endings.ts'
import type { QueueState } from './queue-state.ts'
import { shortenBackoffs } from './step-runs.ts'
import { matcherOf, searchRows } from './task-search.ts'

/** How many tasks one request selects, and how many remembered keys it removes. */
const SLICE_TASKS = 5_000
/** One request ends when it has logged this much, or has changed tasks of this size. */
const SLICE_BYTES = 4 * BATCH_BYTES

type RequestOf<Type> = Extract<ControlRequest, { readonly type: Type }>

export function selectTargets(state: QueueState, request: RequestOf<'select'>): Selected {
  const { action, queue, filter, after } = request
  const { ids, tickets, details } = state.tasks
  const { rows, next } = searchRows(state, { queue, filter, after, limit: SLICE_TASKS })
  const targets = rows
    .filter(row => fits(state, action, row))
    .map((row): Target =>
      details[row]?.parentId === undefined ? [ids[row]!, tickets[row]!] : [ids[row]!, tickets[row]!, true],
    )
  return { targets, next }
}

/** Skips each target that no longer matches. */
export function applyToTargets(state: QueueState, request: ApplyRequest): Applied {
  const { action, queue, filter, targets, spread, total, by } = request
  const { ledger, tasks, log } = state
  if (state.isCongested) return { handled: 0, count: 0 }
  if (total !== undefined) audit(state, { by, action: `queue.${action}All`, subject: queue, count: total })
  const matches = matcherOf(state, queue, filter)
  // A cancellation changes the states of other tasks, so the filter sees all targets first.
  const isMatch = targets.map(([id]) => ledger.find(id) !== NONE && matches(ledger.find(id)))
  const maxBytes = log.unwrittenBytes + tasks.unpagedBytes + SLICE_BYTES
  let [handled, count] = [0, 0]
  for (; handled < targets.length && log.unwrittenBytes + tasks.unpagedBytes < maxBytes; handled++) {
    const target = targets[handled]!
    const row = ledger.find(target[0])
    // A dead letter with another ticket has been retried meanwhile, and has died again.
    const isSame = action === 'cancel' || tasks.tickets[row] === target[1]
    if (row !== NONE && isMatch[handled]! && isSame && fits(state, action, row)) {
      act(state, row, request, spread && Math.round(spread.firstMs + handled * spread.stepMs))
      count++
    } else if (isDone(state, action, target)) count++
  }
  return { handled, count }
}

/** Removes the remembered keys of a queue without tasks, some in each request, and then the queue. */
export function removeQueue(state: QueueState, { queue: name, from, by }: RequestOf<'removeQueue'>): Removal {
  const { ledger, tasks, log } = state
  const queue = ledger.catalogue.queues.get(name)
  if (queue === undefined) return 'removed'
  const kinds = [...ledger.catalogue.kinds.values()].filter(kind => kind.queue === queue)
  if (kinds.reduce((sum, kind) => sum + kind.tasks, 0) > queue.rememberedKeys) return 'hasTasks'
  let left = SLICE_TASKS
  for (let row = from as Row; queue.rememberedKeys > 0; row++) {
    // The rows of a new leader have other numbers.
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

function fits(state: QueueState, action: Selection['action'], row: Row): boolean {
  if (action === 'runNow') return isDelayed(state, row)
  return state.tasks.details[row]?.state === (action === 'cancel' ? undefined : 'dead')
}

function act(state: QueueState, row: Row, { action, by }: ApplyRequest, delayMs: number | undefined): void {
  switch (action) {
    case 'cancel':
      return cancelTask(state, row, by)
    case 'discard':
      return removeTask(state, row)
    case 'retry':
      return revive(state, row, { by, delayMs })
    case 'runNow': {
      const leftMs = Math.max(0, Math.floor(state.scheduler.dueAtMsOf(row) - state.ports.now()))
      state.log.beginGroup()
      noteAction(state, row, { action: 'change', by, detail: 'run now' })
      shortenBackoffs(state, row, delayMs)
      return applyChanges(state, row, { delayMs: Math.min(delayMs ?? 0, leftMs) })
    }
  }
}

/** Whether the action has reached this target already: through its parent, or under the last leader. */
function isDone({ ledger, tasks }: QueueState, action: Selection['action'], [id, ticket]: Target): boolean {
  const row = ledger.find(id)
  if (action === 'cancel') return ledger.outcomeOf(id)?.status === 'cancelled'
  if (action === 'discard') return row === NONE && ledger.outcomeOf(id) === undefined
  return row === NONE ? ledger.outcomeOf(id) !== undefined : tasks.tickets[row] !== ticket
}
