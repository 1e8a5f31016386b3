import {
  ENTRY_BYTES,
  isReadyStep,
  MAX_JOURNAL_BYTES,
  storedBytes,
} from '../../../base/tasks/journal-entry.ts'
import type { EntryEnd, JournalEntry } from '../../../base/tasks/journal-entry.ts'
import type { TaskError } from '../../../base/tasks/task-error.ts'
import { addUnread, evictUnread, recordedBytes, takeUnread } from './unread-events.ts'

/** The replay time for one entry. A parent gathers children's ends for that long, so replays stay rare. */
const GATHER_MS_PER_ENTRY = 1
/** A value of `Journal.seen` that makes the task run again, even if it has seen all ends. */
export const RESUME = -1

/** The durable progress of a task that uses steps. It is plain data. */
export interface Journal {
  entries: JournalEntry[]
  /** How many entries have an end. */
  ends: number
  /** Events that have arrived before the task waits for them. */
  readonly early: [event: string, value: string][]
  bytes: number
  /** Set once the task has parked: how many ends it had seen. */
  seen?: number | undefined
  /** The highest `after` so far. It is kept here, because the entry that had it may be dropped. */
  passed?: number | undefined
}

export function newJournal(): Journal {
  return { entries: [], ends: 0, early: [], bytes: 0 }
}

export function entryBytes({
  name,
  subject = '',
  error = '',
}: Pick<JournalEntry, 'name' | 'subject' | 'error'>): number {
  return ENTRY_BYTES + storedBytes(name + subject + error)
}

export function findEntry(journal: Journal | undefined, name: string): JournalEntry | undefined {
  return journal?.entries.find(entry => entry.name === name)
}

/** Adds an entry. The wait for an event that has already arrived ends at once. */
export function beginEntry(journal: Journal, entry: JournalEntry): void {
  journal.entries.push(entry)
  journal.bytes += entryBytes(entry)
  const value = entry.kind === 'event' ? takeUnread(journal, entry.subject) : undefined
  if (value !== undefined) endEntry(journal, entry, { status: 'succeeded', value, atMs: entry.startedAtMs })
  evictUnread(journal)
}

/** Adds an open entry as it is, or replaces the open entry with its name. */
export function putEntry(journal: Journal, entry: JournalEntry): void {
  const at = journal.entries.findIndex(({ name }) => name === entry.name)
  journal.bytes += entryBytes(entry) - (at < 0 ? 0 : entryBytes(journal.entries[at]!))
  journal.entries[at < 0 ? journal.entries.length : at] = entry
  if (isReadyStep(entry) && journal.seen !== undefined) journal.seen = RESUME
  evictUnread(journal)
}

export function endEntry(
  journal: Journal,
  entry: JournalEntry,
  { status, value, atMs }: Omit<EntryEnd, 'order'>,
): void {
  entry.end = { status, value, atMs, order: journal.ends++ }
  journal.bytes += storedBytes(value)
  dropLateResult(journal, entry)
  evictUnread(journal)
}

/** Ends the first wait for this event, or keeps the event. */
export function receiveEvent(journal: Journal, event: string, value: string, atMs: number): void {
  const entry = journal.entries.find(each => each.kind === 'event' && each.subject === event && !each.end)
  if (entry === undefined) addUnread(journal, event, value)
  else endEntry(journal, entry, { status: 'succeeded', value, atMs })
}

/** The result will replace the error of the entry. Without room for it, a retry spawns the child again. */
export function keepLateResult(journal: Journal, entry: JournalEntry, value: string): void {
  if (recordedBytes(journal) + storedBytes(value) > MAX_JOURNAL_BYTES) return
  entry.lateResult = value
  journal.bytes += storedBytes(value)
  evictUnread(journal)
}

export function dropLateResult(journal: Journal, entry: JournalEntry): void {
  if (entry.lateResult === undefined) return
  journal.bytes -= storedBytes(entry.lateResult)
  entry.lateResult = undefined
}

export function markCauses(journal: Journal, names: readonly string[]): void {
  const causes = new Set(names)
  for (const entry of journal.entries) if (causes.has(entry.name)) entry.isCause = true
}

/**
 * Reads the entries that have made a dead letter fail. A lost attempt names no causes, and neither does a
 * worker of an earlier release. The cause is then the last entry that has the task's error.
 */
export function causesOf(
  { entries }: Journal,
  { error, hasNoCause }: { readonly error?: string | undefined; readonly hasNoCause?: true | undefined },
): JournalEntry[] {
  const marked = entries.filter(({ isCause }) => isCause)
  if (hasNoCause || marked.length > 0) return marked
  const { name, message } = JSON.parse(error!) as TaskError
  const thrown = entries.findLast(({ end }) => {
    const own = end?.status === 'failed' ? (JSON.parse(end.value) as TaskError) : undefined
    return own?.name === name && own.message === message
  })
  return thrown === undefined ? [] : [thrown]
}

/**
 * Returns the entries that have failed since the task last began an entry. Another attempt may repeat them.
 * An earlier failure stays unless the task has thrown it, because later entries may depend on it.
 */
export function lastFailures(journal: Journal): JournalEntry[] {
  const passed = passedEnds(journal)
  return journal.entries.filter(({ end }) => end?.status === 'failed' && end.order >= passed)
}

function passedEnds({ entries, passed = 0 }: Journal): number {
  return entries.reduce((most, { after }) => Math.max(most, after), passed)
}

/** Removes the ends of the `pending` entries. Removes the `dropped` entries, which the task begins again. */
export function reopenEntries(
  journal: Journal,
  dropped: readonly string[],
  pending: readonly string[],
): void {
  const [isDropped, isPending] = [new Set(dropped), new Set(pending)]
  const passed = passedEnds(journal)
  const ends: EntryEnd[] = []
  for (const entry of journal.entries) {
    if (entry.isCause === true) entry.isCause = undefined
    if (isDropped.has(entry.name)) journal.bytes -= entryBytes(entry)
    if (entry.end === undefined) continue
    if (isDropped.has(entry.name) || isPending.has(entry.name)) {
      journal.bytes -= storedBytes(entry.end.value)
      entry.end = undefined
    } else ends[entry.end.order] = entry.end
  }
  // For each old count of ends, how many of them remain.
  const remaining = [0]
  for (let order = 0; order < journal.ends; order++) {
    const end = ends[order]
    if (end !== undefined) end.order = remaining[order]!
    remaining.push(remaining[order]! + (end === undefined ? 0 : 1))
  }
  journal.entries = journal.entries.filter(({ name }) => !isDropped.has(name))
  journal.ends = remaining.at(-1)!
  for (const entry of journal.entries) entry.after = remaining[entry.after] ?? journal.ends
  journal.passed = remaining[passed] ?? journal.ends
  journal.seen = undefined
}

/** When the next sleep or backoff ends, or the next wait for an event fails. */
export function nextDueAtMs({ entries }: Journal): number {
  let atMs = Infinity
  for (const { end, dueAtMs = Infinity } of entries) if (end === undefined) atMs = Math.min(atMs, dueAtMs)
  return atMs
}

/** When a parked task should run again, because of ends that it has not seen. */
export function resumeAtMs({ entries, ends, seen = 0 }: Journal): number {
  if (seen === RESUME) return 0
  if (ends <= seen) return Infinity
  if (!entries.some(({ kind, end }) => kind === 'child' && end === undefined)) return 0
  let atMs = Infinity
  for (const { kind, end } of entries) {
    if (end === undefined || end.order < seen) continue
    if (kind !== 'child' || end.status === 'failed') return 0
    atMs = Math.min(atMs, end.atMs + entries.length * GATHER_MS_PER_ENTRY)
  }
  return atMs
}
