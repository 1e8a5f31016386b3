import { clip, durableProgressOf } from '../../../base/tasks/attempt-log.ts'
import { summaryOf, type TaskError } from '../../../base/tasks/task-error.ts'
import type { AttemptLog } from '../../../base/tasks/task-event.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { AttemptInfo } from '../../model/history.ts'
import { lastErrorOf, type AttemptNote, type StepNote } from '../../model/notes.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { EndingState, LedgerState } from '../../state/queue-state.ts'
import { roomOf, Tier } from '../../state/room.ts'

const MAX_ERROR_BYTES = 4 * 1024

/** What is known about an attempt that has ended. */
export interface AttemptReport {
  /** Empty if the leader has ended the attempt. */
  readonly workerId: string
  readonly codeVersion?: string | undefined
  readonly runMs?: number | undefined
  readonly log?: AttemptLog | undefined
}

/** Returns the note of the attempt that a worker has now, if there is one. */
export function runningAttemptOf(state: EndingState, row: Row): AttemptNote | undefined {
  const { tasks, ready, ports } = state
  if (ready.phaseOf(row) !== Phase.running) return undefined
  return {
    type: 'attempt',
    attempt: numberOf(state, row),
    state: 'running',
    startedAtMs: Math.floor(ready.startedAtMsOf(row)),
    ...ports.holderOf?.(tasks.kinds[row]!.id, tasks.tickets[row]!),
  }
}

/** Adds an attempt to the history of its task. Call this before the record that ends the attempt. `error` is JSON. */
export function noteAttempt(
  state: EndingState,
  row: Row,
  end: AttemptInfo['state'] | 'interrupted',
  { workerId, codeVersion, runMs, log }: AttemptReport,
  error?: string,
): void {
  const endedAtMs = Math.floor(state.ports.now())
  const running = runMs === undefined ? runningAttemptOf(state, row) : undefined
  const progress = durableProgressOf(state.running.progress.get(state.tasks.tickets[row]!))
  const note: AttemptNote = {
    type: 'attempt',
    attempt: numberOf(state, row),
    state: end === 'interrupted' ? 'lost' : end,
    isInterrupted: end === 'interrupted' || undefined,
    startedAtMs: runMs === undefined ? running?.startedAtMs : endedAtMs - Math.round(runMs),
    endedAtMs,
    workerId: workerId || running?.workerId,
    codeVersion: codeVersion ?? running?.codeVersion,
    log: log ?? (progress && { lines: [], progress }),
  }
  // The last note needs no room, because the task is about to leave the ledger.
  const isLast = end === 'succeeded' || end === 'cancelled'
  if (isLast || hasRoom(state, row)) write(state, row, note, error)
  else state.log.write(['note', state.tasks.ids[row]!, { type: 'omitted', count: 1 }])
}

/** Adds a failed run of a step to the history, because the journal drops a step that runs again. */
export function noteFailedStep(
  state: EndingState,
  row: Row,
  run: { readonly name: string; readonly attempts?: number | undefined; readonly runMs: number },
  error: string,
): void {
  if (!hasRoom(state, row)) return
  const endedAtMs = Math.floor(state.ports.now())
  const times = { startedAtMs: endedAtMs - Math.round(run.runMs), endedAtMs }
  const attempt = run.attempts ?? numberOf(state, row)
  write(state, row, { type: 'step', name: run.name, attempt, ...times }, error)
}

function numberOf({ tasks }: LedgerState, row: Row): number {
  return (tasks.details[row]?.attempts ?? 0) + 1
}

/** A history may exceed `maxBytes`. Otherwise a queue that producers keep full would have no histories. */
function hasRoom(state: EndingState, row: Row): boolean {
  return roomOf(state.load, state.tasks.kinds[row]!.queue, Tier.resume) > 0
}

function write(state: EndingState, row: Row, note: AttemptNote | StepNote, json: string | undefined): void {
  if (json !== undefined) {
    const error = boundedError(json)
    const last = lastErrorOf(state.tasks.details[row]?.history?.notes ?? [], note.type)
    note.error = JSON.stringify(error) === JSON.stringify(last) ? null : error
  }
  state.log.write(['note', state.tasks.ids[row]!, note])
}

export function boundedError(json: string): TaskError {
  const error = JSON.parse(json) as TaskError
  if (Buffer.byteLength(json) <= MAX_ERROR_BYTES) return error
  const { name, message, code, stack, cause = error.errors?.[0] } = error
  return {
    name: clip(name, 200),
    message: clip(message, 1_000),
    code: typeof code === 'string' ? clip(code, 100) : code,
    stack: stack && clip(stack, 2_000),
    cause: cause && { name: clip(cause.name, 100), message: clip(reasonOf(cause), 500) },
  }
}

function reasonOf({ message, cause }: TaskError): string {
  return cause === undefined ? message : `${message}, caused by ${summaryOf(cause)}`
}
