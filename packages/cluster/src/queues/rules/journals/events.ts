import {
  BYTES_LIMIT,
  MAX_JOURNAL_BYTES,
  storedBytes,
  type JournalEntry,
} from '../../../base/tasks/journal-entry.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import { newJournal, type Journal } from '../../ledger/tasks/journal.ts'
import { hasRoomForUnread, MAX_UNREAD_EVENTS, recordedBytes } from '../../ledger/tasks/unread-events.ts'
import type { LedgerState, WaitState } from '../../state/queue-state.ts'
import { wake } from './journal-news.ts'

/** Returns why the journal of a task cannot take this event. */
export function eventProblem(
  { tasks }: LedgerState,
  row: Row,
  event: string,
  value: string,
): string | undefined {
  const journal = tasks.details[row]?.journal ?? newJournal()
  if (!fits(journal, value)) return BYTES_LIMIT
  if (waitFor(journal, event) !== undefined || hasRoomForUnread(journal, event, value)) return undefined
  return `the task does not wait for '${event}', and has ${journal.early.length} unread events; the journal of a task has at most ${MAX_JOURNAL_BYTES / 1024} KiB and ${MAX_UNREAD_EVENTS} unread events`
}

/** Ends a wait for this event, or keeps the event. `sentAtMs` is set for an event from the inbox. */
export function deliverEvent(
  state: WaitState,
  row: Row,
  [event, value]: [string, string],
  sentAtMs: number | undefined,
): void {
  const id = state.tasks.ids[row]!
  const wait = waitFor(state.tasks.details[row]?.journal, event)
  state.log.writeAt(
    sentAtMs,
    wait === undefined ? ['event', id, event] : ['settle', id, wait.name, 'succeeded'],
    value,
  )
  wake(state, row)
}

/**
 * A wait that has lost a race may still have consumed an event. Returns the loser with the earliest such
 * event, if the journal has room for a copy.
 */
export function holderAmong(
  journal: Journal | undefined,
  losers: readonly string[] | undefined,
): JournalEntry | undefined {
  if (journal === undefined || losers === undefined) return undefined
  const names = new Set(losers)
  const [first] = journal.entries
    .filter(
      ({ name, end, isPassedOn }) => end?.status === 'succeeded' && isPassedOn !== true && names.has(name),
    )
    .sort((a, b) => a.end!.order - b.end!.order)
  return first !== undefined && fits(journal, first.end!.value) ? first : undefined
}

/** Ends an open wait with the event of another wait. */
export function passEventOn(state: WaitState, row: Row, from: JournalEntry, to: string): void {
  state.log.write(['settle', state.tasks.ids[row]!, to, 'succeeded', from.name], from.end!.value)
}

/** Returns the open wait that gets this event: the newest with `isAhead`, or else the oldest. */
function waitFor(journal: Journal | undefined, event: string): JournalEntry | undefined {
  const rankOf = ({ isAhead, after }: JournalEntry): number => (isAhead === true ? after : -1)
  let first: JournalEntry | undefined
  for (const entry of journal?.entries ?? []) {
    if (entry.kind !== 'event' || entry.subject !== event || entry.end !== undefined) continue
    if (first === undefined || rankOf(entry) > rankOf(first)) first = entry
  }
  return first
}

function fits(journal: Journal, value: string): boolean {
  return recordedBytes(journal) + storedBytes(value) <= MAX_JOURNAL_BYTES
}
