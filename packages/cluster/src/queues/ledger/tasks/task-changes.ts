// Applies the records `change` and `rewind`.

import type { RunOptions } from '../../../base/tasks/step-request.ts'
import { decodeReference, isReference } from '../../../storage/values/value-reference.ts'
import type { KindEntry } from '../catalogue/catalogue.ts'
import type { Row } from '../structures/columns.ts'
import type { Family } from './family.ts'
import { dropLateResult, newJournal, reopenEntries } from './journal.ts'
import type { Details, TaskTable } from './task-table.ts'
import { returnUnread } from './unread-events.ts'

/** New values for a task that does not run. The task keeps its place, and gets a new ticket. */
export interface TaskChange {
  readonly dueAtMs?: number | undefined
  /** See `Details`. It counts only beside `dueAtMs`. */
  readonly hasFixedStart?: true | undefined
  /** The number of the new kind, and the options that this kind lacks. */
  readonly kind?: number | undefined
  readonly options?: RunOptions | undefined
  /** Whether the text of the record is the new input. */
  readonly hasInput?: true | undefined
  /** See `ChangeRequest`. */
  readonly token?: string | undefined
}

/** Takes entries out of a journal, so that the task begins them again. */
export interface Rewind {
  /** Absent if the task starts afresh, and drops all entries. */
  readonly dropped?: readonly string[] | undefined
  /** The waits among them whose events become unread again. */
  readonly unread: readonly string[]
}

/** `renew` gives the task a new ticket, and sets its time. */
export function changeTask(
  tasks: TaskTable,
  row: Row,
  change: Omit<TaskChange, 'kind'> & { readonly kind: KindEntry | undefined; readonly input: string },
  renew: (dueAtMs: number) => void,
): void {
  const { kind, input, dueAtMs } = change
  if (change.hasInput) {
    const reference = isReference(input) ? decodeReference(input) : undefined
    tasks.setInput(row, input, { inputOwner: reference?.owner, inputBytes: reference?.bytes })
  }
  tasks.change(row, details => {
    const isUntried = details.place === undefined || details.isUntried === true
    const { hasFixedStart } = dueAtMs === undefined ? details : change
    renew(dueAtMs ?? tasks.dueAtMs[row]!)
    if (hasFixedStart) details.hasFixedStart = true
    if (isUntried && details.debounceKey !== undefined) details.isUntried = true
    if (change.token !== undefined) details.changeToken = change.token
    if (kind === undefined) return
    details.options = change.options
    tasks.setKind(row, kind)
  })
}

/** Call this inside `TaskTable.change`. */
export function rewindJournal(
  family: Family,
  [row, details]: readonly [Row, Details],
  { dropped, unread }: Rewind,
): void {
  const journal = (details.journal ??= newJournal())
  const names = new Set(dropped ?? journal.entries.map(({ name }) => name))
  const entries = journal.entries.filter(({ name }) => names.has(name))
  const isUnread = new Set(unread)
  const events = entries
    .filter(({ name }) => isUnread.has(name))
    .sort((a, b) => a.end!.order - b.end!.order)
    .map(({ subject, end }): [string, string] => [subject!, end!.value])
  for (const entry of entries) {
    dropLateResult(journal, entry)
    if (entry.childId !== undefined) family.adopt(row, entry.childId)
  }
  reopenEntries(journal, [...names], [])
  returnUnread(journal, events)
  details.epoch = (details.epoch ?? 0) + 1
  if (dropped === undefined) details.restarts = (details.restarts ?? 0) + 1
}
