import { isRepeatable } from '../../tasks/journal-entry.ts'
import type { TaskError } from '../../tasks/task-error.ts'
import { backoffMs } from '../../tasks/task-options.ts'
import { NONE } from '../ledger/columns.ts'
import { lastFailures } from '../ledger/journal.ts'
import { CALLS_QUEUE, toCallError } from '../model/calls-queue.ts'
import { RESERVE } from '../model/limits.ts'
import type { OutcomeStatus } from '../model/messages.ts'
import { formatTaskId } from '../model/task-id.ts'
import { releaseJobs } from './child-jobs.ts'
import { tellParent } from './journal-news.ts'
import type { QueueState } from './queue-state.ts'

const MAX_ERROR_BYTES = 64 * 1024
/** What remains of an error that is too large, or whose queue is full. */
const SHORT_ERROR_CHARS = 200

/** A failed attempt. */
export interface Failure {
  /** The `TaskError` as JSON. */
  readonly error: string
  readonly workerId: string
  /** `final`: no further attempt. `lost`: its worker died. `inDoubt`: also lost, but another task may be the cause. */
  readonly cause: 'thrown' | 'final' | 'lost' | 'inDoubt'
}

/** Gives a live task its outcome. `workerId` has reported it, and is empty if the leader ends the task. */
export function endTask(
  state: QueueState,
  slot: number,
  [status, value]: [OutcomeStatus, string],
  workerId = '',
): void {
  const { tasks, log } = state
  const id = tasks.ids[slot]!
  const details = tasks.details[slot]
  if (details?.parentId !== undefined) tellParent(state, slot, outcomeForParent(id, status, value))
  leave(state, slot, workerId)
  log.write(['end', id, status], value)
  state.announce(id, status, value)
  releaseJobs(state, id)
  const remembered = details?.dedupKey === undefined ? NONE : tasks.slotOf(id)
  if (remembered !== NONE) state.hold(remembered)
}

/** Records a failed attempt. The task runs again after its backoff, or has failed for good. */
export function failTask(state: QueueState, slot: number, { error: whole, workerId, cause }: Failure): void {
  const { tasks, log, ports } = state
  const id = tasks.ids[slot]!
  const { kind, queue } = tasks.kinds[slot]!
  const details = tasks.details[slot]
  const attempt = (details?.attempts ?? 0) + 1
  const isFull = state.fill > RESERVE || queue.bytes > RESERVE * queue.settings.maxBytes
  const error = isFull || Buffer.byteLength(whole) > MAX_ERROR_BYTES ? shorten(whole) : whole
  const atMs = Math.floor(ports.now())
  let retryAtMs: number | undefined
  if (cause === 'inDoubt' || (cause !== 'final' && attempt < kind.attempts)) {
    retryAtMs = atMs + (cause === 'thrown' ? Math.ceil(backoffMs(kind.backoff, attempt, ports.random())) : 0)
    const doubts =
      cause === 'thrown' ? details?.doubts : (details?.doubts ?? 0) + (cause === 'inDoubt' ? 1 : 0)
    const steps = details?.journal === undefined ? [] : lastFailures(details.journal).filter(isRepeatable)
    const retry = {
      attempts: cause === 'inDoubt' ? attempt - 1 : attempt,
      dueAtMs: retryAtMs,
      doubts,
      dropped: steps.map(({ name }) => name),
    }
    state.release(slot, workerId)
    log.write(['retry', id, retry], error)
    state.hold(slot)
  } else if (queue.name === CALLS_QUEUE)
    endTask(state, slot, ['failed', toCallError(error, workerId)], workerId)
  else if (queue.settings.deadLetterMs === 0) endTask(state, slot, ['failed', error], workerId)
  else {
    tellParent(state, slot, ['failed', error])
    leave(state, slot, workerId)
    log.write(['bury', id, atMs + queue.settings.deadLetterMs], error)
    state.announce(id, 'failed', error)
    state.hold(slot)
  }
  log.open.needsZxid = true
  const failure = { id, queue: kind.queue, task: kind.task, attempt, workerId, atMs, retryAtMs }
  for (const effect of state.audience.reportFailure(failure, error)) state.whenDurable(effect)
}

/** Cancels a live task and its live descendants. The children go first, so a leader that dies in between leaves no orphans. */
export function cancelTask(state: QueueState, root: number): void {
  const slots = [root]
  for (const slot of slots) slots.push(...liveChildrenOf(state, slot))
  for (const slot of slots.reverse()) {
    state.log.beginGroup()
    endTask(state, slot, ['cancelled', 'null'])
  }
}

/** Returns the slots of the children that a task still waits for. */
export function liveChildrenOf({ tasks, ledger }: QueueState, slot: number): number[] {
  return (tasks.details[slot]?.journal?.entries ?? [])
    .map(({ childId, end }) => (childId === undefined || end !== undefined ? NONE : ledger.findLive(childId)))
    .filter(child => child !== NONE)
}

/** Takes a task out of the schedule, and passes its order key on. */
function leave(state: QueueState, slot: number, workerId: string): void {
  const { scheduler } = state
  if (workerId === '' && state.mayRun(slot)) {
    state.log.open.needsZxid = true
    // The attempt is aborted only when its end is durable. Until then it counts towards the limits.
    state.log.open.effects.push({ type: 'durable', resolve: scheduler.occupy(slot) })
    state.keepKey(slot)
  }
  state.release(slot, workerId)
  scheduler.withdraw(slot)
  const next = scheduler.order.leave(slot)
  if (next !== NONE) state.hold(next)
}

function outcomeForParent(
  id: number,
  status: OutcomeStatus,
  value: string,
): ['succeeded' | 'failed', string] {
  if (status === 'succeeded' || status === 'failed') return [status, value]
  return [
    'failed',
    JSON.stringify({
      name: 'TaskCancelledError',
      message: `task ${formatTaskId(id)} was cancelled`,
      code: 'TASK_CANCELLED',
    }),
  ]
}

function shorten(error: string): string {
  const { name, message } = JSON.parse(error) as TaskError
  return JSON.stringify({
    name: name.slice(0, SHORT_ERROR_CHARS),
    message: message.slice(0, SHORT_ERROR_CHARS),
  })
}
