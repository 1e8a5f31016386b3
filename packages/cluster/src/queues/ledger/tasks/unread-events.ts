import { ENTRY_BYTES, MAX_JOURNAL_BYTES, storedBytes } from '../../../base/tasks/journal-entry.ts'

/** The part of a journal that this file keeps. */
interface Journal {
  readonly early: [event: string, value: string][]
  bytes: number
}

/** Ten times what a task can read. */
export const MAX_UNREAD_EVENTS = 10_000
/** Room for the first unread event of each name, so that a flood of other events cannot keep it out. */
const RESERVED = { events: 1_000, bytes: 64 * 1024 }
/** Unread events are evicted when they and the entries together exceed this size. */
const MAX_TOTAL_BYTES = MAX_JOURNAL_BYTES + 128 * 1024
/** The brackets, quotes and commas of an event in a page. */
const FRAMING_BYTES = 4

/** The size of the names and values in each list of unread events. It is derived, so nothing stores it. */
const sizes = new WeakMap<Journal['early'], number>()

/** The size of the entries alone. Unwanted events must not push a task over its limit. */
export function recordedBytes({ bytes, early }: Journal): number {
  return bytes - early.length * ENTRY_BYTES - textBytes(early)
}

/** Whether the journal can keep an event for which the task does not wait. */
export function hasRoomForUnread(journal: Journal, event: string, value: string): boolean {
  const { early } = journal
  const bytes = totalBytes(journal) + storedBytes(event) + storedBytes(value)
  if (early.length < MAX_UNREAD_EVENTS && bytes <= MAX_JOURNAL_BYTES) return true
  const fitsReserve =
    early.length < MAX_UNREAD_EVENTS + RESERVED.events && bytes <= MAX_JOURNAL_BYTES + RESERVED.bytes
  return fitsReserve && early.every(([name]) => name !== event)
}

export function addUnread(journal: Journal, event: string, value: string): void {
  resize(journal, [event, value], 1)
  journal.early.push([event, value])
}

/** Makes consumed events unread again. They go first, because they are older than the other events. */
export function returnUnread(journal: Journal, events: Journal['early']): void {
  for (const each of events.toReversed()) {
    resize(journal, each, 1)
    journal.early.unshift(each)
  }
}

/** Removes the oldest event with this name, and returns its value. */
export function takeUnread(journal: Journal, event: string | undefined): string | undefined {
  const at = journal.early.findIndex(([name]) => name === event)
  return at < 0 ? undefined : remove(journal, at)
}

/** Drops the newest events of the name that takes the most room, until the journal fits. */
export function evictUnread(journal: Journal): void {
  const { early } = journal
  while (early.length > 0 && totalBytes(journal) > MAX_TOTAL_BYTES) {
    const chars = new Map<string, number>()
    for (const [name, value] of early) chars.set(name, (chars.get(name) ?? 0) + name.length + value.length)
    const [largest] = [...chars].reduce((a, b) => (b[1] >= a[1] ? b : a))
    for (let at = early.length - 1; at >= 0 && totalBytes(journal) > MAX_TOTAL_BYTES; at--)
      if (early[at]![0] === largest) remove(journal, at)
  }
}

function totalBytes({ bytes, early }: Journal): number {
  return bytes - early.length * (ENTRY_BYTES - FRAMING_BYTES)
}

function remove(journal: Journal, at: number): string {
  resize(journal, journal.early[at]!, -1)
  return journal.early.splice(at, 1)[0]![1]
}

/** Call this before the list changes. */
function resize(journal: Journal, [event, value]: Journal['early'][number], sign: 1 | -1): void {
  const bytes = storedBytes(event) + storedBytes(value)
  sizes.set(journal.early, textBytes(journal.early) + sign * bytes)
  journal.bytes += sign * (ENTRY_BYTES + bytes)
}

function textBytes(early: Journal['early']): number {
  if (early.length === 0) return 0
  let bytes = sizes.get(early)
  if (bytes === undefined) {
    bytes = early.reduce((sum, [event, value]) => sum + storedBytes(event) + storedBytes(value), 0)
    sizes.set(early, bytes)
  }
  return bytes
}
