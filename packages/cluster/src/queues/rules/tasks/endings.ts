import { splitCauses } from '../../../base/tasks/failure-causes.ts'
import { mayRunAgain, planRetry, type FailureCause } from '../../../base/tasks/retry-rules.ts'
import type { TaskError } from '../../../base/tasks/task-error.ts'
import { formatTaskId, type TaskId } from '../../../base/tasks/task-id.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import type { LogRecord } from '../../ledger/records.ts'
import { CALLS_QUEUE, toCallError } from '../../model/calls-queue.ts'
import { RESERVE } from '../../model/limits.ts'
import type { OutcomeStatus } from '../../model/messages.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { AdmissionState, EndingState, WaitState } from '../../state/queue-state.ts'
import { noteAction } from './actions.ts'
import { noteAttempt, type AttemptReport } from './attempt-notes.ts'
import { addFailureTask, failingTaskOf } from './failure-tasks.ts'
import { releaseJobs } from '../journals/child-jobs.ts'
import { tellParent } from '../journals/journal-news.ts'
import { dropForNextAttempt } from '../journals/repeats.ts'

const MAX_ERROR_BYTES = 64 * 1024
/** What remains of an error that is too large, or whose queue is full. */
const SHORT_ERROR_CHARS = 200

/** A failed attempt. */
export interface Failure extends AttemptReport {
  /** The `TaskError` as JSON. */
  readonly error: string
  readonly cause: FailureCause
  /** See `planRetry`. */
  readonly isLapse?: boolean | undefined
}

/** Gives a live task its outcome. `workerId` has reported it, and is empty if the leader ends the task. */
export function endTask(
  state: EndingState,
  row: Row,
  [status, value, runMs]: [status: OutcomeStatus, value: string, runMs?: number],
  workerId = '',
): void {
  const { tasks, log } = state
  const id = tasks.ids[row]!
  const details = tasks.details[row]
  const isLazy = status === 'succeeded' && !isAwaited(state, row)
  if (details?.parentId !== undefined) tellParent(state, row, outcomeForParent(id, status, value))
  leave(state, row, workerId)
  const input = state.ledger.unloggedInputOf(row)
  if (input !== undefined) log.write(['input', id], input)
  const isImplied = runMs === undefined || log.impliesRunMs(runMs)
  const record: LogRecord = isImplied ? ['end', id, status] : ['end', id, status, runMs]
  if (isLazy) log.writeLazily(record, value)
  else log.write(record, value)
  announce(state, id, status, value)
  releaseJobs(state, id)
  const remembered = (details?.dedupKey ?? details?.ownId) === undefined ? NONE : tasks.rowOf(id)
  if (remembered === NONE) return
  // A cancelled task frees its dedup key, because its work is still to do.
  const isFree =
    details!.ownId === undefined ? status === 'cancelled' : tasks.dueAtMs[remembered]! <= state.ledger.atMs
  if (isFree) log.write(['remove', id])
  else if (isLazy) state.ready.place(remembered, state.ledger.atMs)
  else state.unwritten.hold(remembered)
}

/** Records a failed attempt. The task runs again after its backoff, or has failed for good. */
export function failTask(state: AdmissionState, row: Row, report: Failure): void {
  const { error: json, workerId, cause } = report
  const { error: whole, causes } = splitCauses(json)
  const { tasks, log, ports } = state
  const id = tasks.ids[row]!
  const { kind, queue } = tasks.kinds[row]!
  const details = tasks.details[row]
  const attempt = (details?.attempts ?? 0) + 1
  const deadLetterMs = details?.deadLetterMs ?? queue.settings.deadLetterMs
  const isFull = state.load.fill > RESERVE || queue.countedBytes > RESERVE * queue.settings.maxBytes
  const error = isFull || Buffer.byteLength(whole) > MAX_ERROR_BYTES ? shorten(whole) : whole
  noteAttempt(state, row, cause === 'thrown' || cause === 'final' ? 'failed' : 'lost', report, whole)
  const atMs = Math.floor(ports.now())
  const planned = planRetry(tasks.optionsOf(row), details ?? {}, cause, ports.random, report.isLapse)
  const failed = planned === undefined ? failingTaskOf(state, row) : undefined
  state.feeds.explainFailure({ queue: kind.queue, attempt, workerId, error })
  if (planned !== undefined) {
    const retry = {
      attempts: planned.attempts,
      dueAtMs: atMs + planned.waitMs,
      doubts: planned.doubts,
      losses: planned.losses,
      // A lost attempt repeats no failed step: it may have caught the failure, and acted on it.
      dropped: cause === 'thrown' ? dropForNextAttempt(state, row, causes) : [],
    }
    requeue(state, row, retry, { error, workerId })
  } else if (queue.name === CALLS_QUEUE)
    endTask(state, row, ['failed', toCallError(error, workerId)], workerId)
  else if (deadLetterMs === 0) endTask(state, row, ['failed', error], workerId)
  else {
    tellParent(state, row, ['failed', error])
    leave(state, row, workerId)
    const bury = ['bury', id, atMs + deadLetterMs] as const
    log.write(causes === undefined ? bury : [...bury, [...causes.unhandled, ...causes.others]], error)
    announce(state, id, 'failed', error)
    state.unwritten.hold(row)
  }
  if (failed !== undefined) addFailureTask(state, failed, error)
  log.open.needsZxid = true
}

/** Returns a task and all that its cancellation reaches, parents first. */
export function withDependants({ ledger }: EndingState, root: Row): Row[] {
  const rows = [root]
  for (const row of rows) for (const each of ledger.family.dependantsOf(row)) rows.push(each)
  return rows
}

/**
 * Cancels a live task and its live descendants. The children go first, so a leader that dies in between
 * leaves no orphans. With `by`, each history records who has cancelled the task.
 */
export function cancelTask(state: EndingState, root: Row, by?: string): void {
  for (const row of withDependants(state, root).reverse()) {
    if (state.tasks.details[row]?.state === 'dead') continue
    state.log.beginGroup()
    if (by !== undefined) {
      if (state.ready.phaseOf(row) === Phase.running) noteAttempt(state, row, 'cancelled', { workerId: '' })
      noteAction(state, row, { action: 'cancel', by, detail: row === root ? undefined : 'with its parent' })
    }
    endTask(state, row, ['cancelled', 'null'])
  }
}

/** Withdraws a task that ends, aborts its attempt, and lets the next tasks of its order key and its debounce key go on. */
export function leave(state: EndingState, row: Row, workerId: string): void {
  const { ready } = state
  if (workerId === '' && state.running.mayRun(row)) {
    state.log.open.needsZxid = true
    state.running.abort(row)
  }
  state.running.release(row, workerId)
  const next = ready.leave(row)
  if (next !== NONE) state.unwritten.hold(next)
  const key = state.tasks.details[row]?.debounceKey
  const debounced = key === undefined ? NONE : state.tasks.kinds[row]!.queue.debounceKeys.after(key, row)
  if (debounced !== NONE && ready.phaseOf(debounced) === Phase.behind) state.unwritten.hold(debounced)
}

/** Ends an attempt, and lets its task wait for the next attempt. `error` is JSON. */
export function requeue(
  { tasks, log, running, unwritten }: WaitState,
  row: Row,
  retry: Extract<LogRecord, { 0: 'retry' }>[2],
  { error, workerId }: Pick<Failure, 'error' | 'workerId'>,
): void {
  running.release(row, workerId)
  log.write(['retry', tasks.ids[row]!, retry], error)
  log.open.needsZxid = true
  unwritten.hold(row)
}

/** Tells the watchers of a task its outcome when that is durable. Later watchers find it in the ledger. */
export function announce(state: EndingState, id: TaskId, status: OutcomeStatus, value: string): void {
  if (state.subscribers.isWatched(id)) state.log.open.ended.push({ id, status, value })
}

/**
 * Whether a caller, a parent, a key or a limit may wait for the task's end. That includes each attempt that may be the last,
 * because a worker's death would fail the task for good.
 */
export function isAwaited({ tasks, subscribers, ready }: EndingState, row: Row): boolean {
  const { ids, kinds, details } = tasks
  const { settings } = kinds[row]!.queue
  const own = details[row]
  if (
    (own?.parentId ??
      own?.dedupKey ??
      own?.debounceKey ??
      settings.concurrency ??
      settings.keyConcurrency) !== undefined
  )
    return true
  if (ready.hasFollower(row)) return true
  // Without retention, the end frees the own id for the next add.
  if (own?.ownId !== undefined && (own.retentionMs ?? settings.retentionMs) === 0) return true
  return !mayRunAgain(tasks.optionsOf(row), own) || subscribers.isWatched(ids[row]!)
}

function outcomeForParent(
  id: TaskId,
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

/** Keeps the start of the name and of the message. */
export function shorten(error: string): string {
  const { name, message } = JSON.parse(error) as TaskError
  return JSON.stringify({
    name: name.slice(0, SHORT_ERROR_CHARS),
    message: message.slice(0, SHORT_ERROR_CHARS),
  })
}
