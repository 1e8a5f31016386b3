import { ENTRY_BYTES, type EntryEnd, type JournalEntry } from '../../tasks/journal-entry.ts'

/** A replay costs about this much for each entry. A parent waits as long for further children, so replays stay rare. */
const GATHER_MS_PER_ENTRY = 1
const UNESCAPED_ASCII = /^[ !#-[\]-~]*$/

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
}

export function newJournal(): Journal {
  return { entries: [], ends: 0, early: [], bytes: 0 }
}

/** The size of a text as a string in JSON. */
export function storedBytes(text: string): number {
  return UNESCAPED_ASCII.test(text) ? text.length + 2 : Buffer.byteLength(JSON.stringify(text))
}

export function entryBytes({ name, subject = '' }: Pick<JournalEntry, 'name' | 'subject'>): number {
  return ENTRY_BYTES + storedBytes(name + subject)
}

export function findEntry(journal: Journal | undefined, name: string): JournalEntry | undefined {
  return journal?.entries.find(entry => entry.name === name)
}

/** Adds an entry. The wait for an event that has already arrived ends at once. */
export function beginEntry(journal: Journal, entry: JournalEntry): void {
  journal.entries.push(entry)
  journal.bytes += entryBytes(entry)
  const at = entry.kind === 'event' ? journal.early.findIndex(([event]) => event === entry.subject) : -1
  if (at < 0) return
  const [name, value] = journal.early.splice(at, 1)[0]!
  journal.bytes -= entryBytes({ name }) + storedBytes(value)
  endEntry(journal, entry, { status: 'succeeded', value, atMs: entry.startedAtMs })
}

export function endEntry(
  journal: Journal,
  entry: JournalEntry,
  { status, value, atMs }: Omit<EntryEnd, 'order'>,
): void {
  entry.end = { status, value, atMs, order: journal.ends++ }
  journal.bytes += storedBytes(value)
}

/** Ends the first wait for this event, or keeps the event. */
export function receiveEvent(journal: Journal, event: string, value: string, atMs: number): void {
  const entry = journal.entries.find(each => each.kind === 'event' && each.subject === event && !each.end)
  if (entry !== undefined) return endEntry(journal, entry, { status: 'succeeded', value, atMs })
  journal.early.push([event, value])
  journal.bytes += entryBytes({ name: event }) + storedBytes(value)
}

/**
 * Returns the failed entries after whose end the task has begun nothing. Another attempt may repeat them. An earlier failure
 * must stay, because the task has caught it, and later entries depend on it.
 */
export function lastFailures({ entries }: Journal): JournalEntry[] {
  const seen = entries.reduce((most, { after }) => Math.max(most, after), 0)
  return entries.filter(({ end }) => end?.status === 'failed' && end.order >= seen)
}

/** Takes the ends from these entries. The entries of `dropped` disappear, so that the task begins them again. */
export function reopenEntries(
  journal: Journal,
  dropped: readonly string[],
  pending: readonly string[],
): void {
  for (const name of [...dropped, ...pending]) {
    const entry = findEntry(journal, name)!
    journal.bytes -= storedBytes(entry.end!.value) + (dropped.includes(name) ? entryBytes(entry) : 0)
    entry.end = undefined
  }
  journal.entries = journal.entries.filter(({ name }) => !dropped.includes(name))
  const ends = journal.entries.flatMap(({ end }) => end ?? []).sort((a, b) => a.order - b.order)
  for (const [order, end] of ends.entries()) end.order = order
  journal.ends = ends.length
  journal.seen = undefined
}

/** When the next sleep ends, or the next wait for an event fails. */
export function nextDueAtMs({ entries }: Journal): number {
  let atMs = Infinity
  for (const { end, dueAtMs = Infinity } of entries) if (end === undefined) atMs = Math.min(atMs, dueAtMs)
  return atMs
}

/** When a parked task should run again, because of ends that it has not seen. */
export function resumeAtMs({ entries, ends, seen = 0 }: Journal): number {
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
