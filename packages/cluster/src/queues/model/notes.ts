import type { TaskError } from '../../base/tasks/task-error.ts'
import type { AttemptLog } from '../../base/tasks/task-event.ts'
import type { ActionInfo, AttemptInfo, FailedStepAttempt, OmittedEntries } from './history.ts'

interface Failing {
  /** `null` repeats the previous error of this type of note, because most attempts fail alike. */
  error?: TaskError | null | undefined
}

export interface AttemptNote
  extends Omit<AttemptInfo, 'error' | 'logs' | 'droppedLogs' | 'progress'>, Failing {
  log?: AttemptLog | undefined
}

export interface StepNote extends Omit<FailedStepAttempt, 'error'>, Failing {
  readonly type: 'step'
  readonly name: string
}

/** An entry of a task's history, as the servers store it. */
export type Note = AttemptNote | StepNote | ActionInfo | OmittedEntries

export function canFail(note: Note): note is AttemptNote | StepNote {
  return note.type === 'attempt' || note.type === 'step'
}

/** Returns the last error in the notes of this type. A later `null` stands for that error. */
export function lastErrorOf(notes: readonly Note[], type: Note['type']): TaskError | undefined {
  for (const note of notes.toReversed())
    if (note.type === type && canFail(note) && note.error) return note.error
  return undefined
}
