import type { FailureCauses } from '../../../base/tasks/failure-causes.ts'
import { isRepeatable, type JournalEntry } from '../../../base/tasks/journal-entry.ts'
import { NONE, type Row } from '../../ledger/structures/columns.ts'
import { causesOf, lastFailures, type Journal } from '../../ledger/tasks/journal.ts'
import type { LedgerState, LogState } from '../../state/queue-state.ts'

// These functions decide which entries of its journal a task repeats after a failure.

/** Returns the names of the entries that leave the journal before the next attempt. */
export function dropForNextAttempt(state: LogState, row: Row, causes: FailureCauses | undefined): string[] {
  const journal = state.tasks.details[row]?.journal
  if (journal === undefined) return []
  const unhandled = new Set(causes?.unhandled)
  const entries = repeatedOf(journal, ({ name }) => unhandled.has(name))
  return namesToDrop(
    state,
    row,
    entries.filter(entry => entry.kind === 'sleep' || isRepeatable(entry)),
  )
}

/** Returns the dead children that the retry of this dead letter runs again. */
export function deadChildrenOf(state: LogState, row: Row): Row[] {
  return repeatedByRetry(state, row)
    .map(entry => childOf(state, entry))
    .filter(child => state.tasks.details[child]?.state === 'dead')
}

/** Logs that a dead letter lives again. A child that is live, or has succeeded meanwhile, is not spawned again. */
export function writeRevival(state: LogState, row: Row): void {
  const id = state.tasks.ids[row]!
  const entries = repeatedByRetry(state, row)
  const isKept = (entry: JournalEntry): boolean =>
    entry.lateResult !== undefined || childOf(state, entry) !== NONE
  const kept = entries.filter(isKept)
  const dropped = namesToDrop(
    state,
    row,
    entries.filter(entry => !isKept(entry)),
  )
  state.log.write(['revive', id, dropped, kept.map(({ name }) => name)])
  for (const { name, lateResult } of kept)
    if (lateResult !== undefined) state.log.write(['settle', id, name, 'succeeded'], lateResult)
}

function repeatedByRetry({ tasks }: LedgerState, row: Row): JournalEntry[] {
  const details = tasks.details[row]!
  if (details.journal === undefined) return []
  const causes = new Set(causesOf(details.journal, details))
  return repeatedOf(details.journal, entry => causes.has(entry))
}

function repeatedOf(journal: Journal, isCause: (entry: JournalEntry) => boolean): JournalEntry[] {
  const last = new Set(lastFailures(journal))
  return journal.entries.filter(
    entry =>
      last.has(entry) || (isCause(entry) && (entry.kind === 'sleep' || entry.end?.status === 'failed')),
  )
}

/** Format version 1 can drop only an entry that has ended, so an open sleep ends first. */
function namesToDrop({ log, tasks }: LogState, row: Row, entries: readonly JournalEntry[]): string[] {
  for (const { name, end } of entries)
    if (end === undefined) log.write(['settle', tasks.ids[row]!, name, 'succeeded'], 'null')
  return entries.map(({ name }) => name)
}

function childOf({ ledger }: LedgerState, { childId }: JournalEntry): Row {
  return childId === undefined ? NONE : ledger.find(childId)
}
