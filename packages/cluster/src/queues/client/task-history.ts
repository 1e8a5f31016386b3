import type { TaskError } from '../../base/tasks/task-error.ts'
import { EXPIRED, LOST_AT_DEADLINE } from '../model/expired.ts'
import type { AttemptInfo, FailedStepAttempt, HistoryEntry } from '../model/history.ts'
import type { TaskView } from '../model/messages.ts'
import { lastErrorOf, type AttemptNote, type Note, type StepNote } from '../model/notes.ts'

/** Returns the history of a task as users see it. */
export function historyOf(view: TaskView): HistoryEntry[] {
  const { history: notes = [], state, attempts, endedAtMs, error } = view
  const entries = notes.flatMap((note): HistoryEntry[] => {
    if (note.type === 'step') return []
    return [note.type === 'attempt' ? attemptOf(note, errorOf(notes, note)) : note]
  })
  // If the history has no note of the last attempt, derive the note from the outcome.
  const last = entries.findLast(entry => entry.type === 'attempt')
  const own = { type: 'attempt', attempt: attempts, endedAtMs, logs: [] } as const
  if (state === 'succeeded' && last?.state !== state) entries.push({ ...own, state })
  else if (
    (state === 'dead' || (state === 'failed' && error !== EXPIRED && error !== LOST_AT_DEADLINE)) &&
    (last?.attempt !== attempts || last.error === undefined)
  )
    entries.push({ ...own, state: 'failed', error: JSON.parse(error!) as TaskError })
  return entries
}

export function failedAttemptsOf(notes: readonly Note[], step: string): FailedStepAttempt[] {
  return notes.flatMap(note => {
    if (note.type !== 'step' || note.name !== step) return []
    const { attempt, startedAtMs, endedAtMs } = note
    const error = errorOf(notes, note)
    return error === undefined ? [] : { attempt, startedAtMs, endedAtMs, error }
  })
}

function errorOf(notes: readonly Note[], note: AttemptNote | StepNote): TaskError | undefined {
  return note.error === null ? lastErrorOf(notes.slice(0, notes.indexOf(note)), note.type) : note.error
}

function attemptOf({ log, error: _stored, ...rest }: AttemptNote, error: TaskError | undefined): AttemptInfo {
  return {
    ...rest,
    ...(error !== undefined && { error }),
    logs: log?.lines.map(([type, atMs, text]) => ({ type, atMs, text })) ?? [],
    ...(log?.dropped !== undefined && { droppedLogs: log.dropped }),
    ...(log?.progress !== undefined && { progress: log.progress[1] }),
  }
}
