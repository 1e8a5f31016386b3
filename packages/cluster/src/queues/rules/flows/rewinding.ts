// A flow forgets entries of its journal when it starts afresh, and when a person retries it from a chosen step.

import type { JournalEntry } from '../../../base/tasks/journal-entry.ts'
import type { Restart } from '../../../base/tasks/step-request.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { Journal } from '../../ledger/tasks/journal.ts'
import type { AdmissionState } from '../../state/queue-state.ts'
import { noteAction } from '../tasks/actions.ts'
import { releaseJobs } from '../journals/child-jobs.ts'

/** Ends an attempt, and lets its task begin with a new input and an empty journal. Only the events that it has not read stay. */
export function restartTask(
  state: AdmissionState,
  row: Row,
  { input, delayMs, read }: Restart,
  workerId: string,
): void {
  const { tasks, log, ports } = state
  const id = tasks.ids[row]!
  const isRead = new Set(read)
  const entries = tasks.details[row]?.journal?.entries ?? []
  log.beginGroup()
  noteAction(state, row, { action: 'restart' })
  state.running.release(row, workerId)
  log.write(['rewind', id, { unread: eventsAmong(entries.filter(({ name }) => !isRead.has(name))) }])
  log.write(['change', id, { dueAtMs: Math.floor(ports.now()) + delayMs, hasInput: true }], input)
  // The next round must have a higher fencing token.
  log.open.needsZxid = true
  state.unwritten.hold(row)
  releaseJobs(state, id)
}

/**
 * Returns the entries that a retry from this step drops: the step, each sleep that won a race against it, and
 * all that began afterwards.
 */
export function entriesFrom({ entries }: Journal, step: JournalEntry): JournalEntry[] {
  const stepOrder = step.end?.order ?? Infinity
  const rivals = entries.filter(
    ({ kind, after, end }) =>
      kind === 'sleep' && after === step.after && (end?.order ?? Infinity) < stepOrder,
  )
  const order = Math.min(step.end?.order ?? step.after, ...rivals.map(({ end }) => end!.order))
  return entries.filter(entry => entry === step || rivals.includes(entry) || entry.after > order)
}

/** Drops these entries. Their events become unread, except that of `step`, because nobody sends them again. */
export function writeRewind(state: AdmissionState, row: Row, names: ReadonlySet<string>, step: string): void {
  const entries = state.tasks.details[row]!.journal!.entries.filter(({ name }) => names.has(name))
  const unread = eventsAmong(entries.filter(({ name }) => name !== step))
  state.log.write(['rewind', state.tasks.ids[row]!, { dropped: entries.map(({ name }) => name), unread }])
}

/** Returns the names of the waits that have an event. */
function eventsAmong(entries: readonly JournalEntry[]): string[] {
  return entries
    .filter(({ kind, end, isPassedOn }) => kind === 'event' && end?.status === 'succeeded' && !isPassedOn)
    .map(({ name }) => name)
}
