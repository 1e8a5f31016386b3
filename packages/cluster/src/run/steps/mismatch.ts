import type { EntryKind, JournalEntry } from '../../base/tasks/journal-entry.ts'
import { JournalMismatchError } from '../../base/tasks/step-errors.ts'
import { subjectOf } from '../../base/tasks/step-request.ts'
import { functionNameOf } from '../../base/tasks/task.ts'
import type { StepCall } from './replay-events.ts'

/** Returns an error if the entry with the name of this call stands for something else. Inputs, times and the files of tasks may differ. */
export function mismatchOf(call: StepCall, entry: JournalEntry): JournalMismatchError | undefined {
  const [asked = '', recorded = ''] = [subjectOf(call), entry.subject]
  const isSameSubject =
    call.kind === 'child' || call.kind === 'job'
      ? functionNameOf(asked) === functionNameOf(recorded)
      : asked === recorded
  if (call.kind === entry.kind && isSameSubject) return undefined
  return new JournalMismatchError(
    `'${call.name}' is ${describe(call.kind, asked)} in the code, but ${describe(entry.kind, recorded)} in the journal; give it a new name`,
  )
}

function describe(kind: EntryKind, subject: string): string {
  return {
    step: 'a step',
    sleep: 'a sleep',
    child: `a child with the task '${subject}'`,
    job: `a job with the task '${subject}'`,
    event: `a wait for the event '${subject}'`,
  }[kind]
}
