import type { TaskEnd } from './outcome.ts'
import type { TaskId } from './task-id.ts'

/** How many steps, children, sleeps and events one task may have. A replay reads all of them. */
export const MAX_JOURNAL_ENTRIES = 1_000
/** With the input and an error, a journal must fit into one znode. */
export const MAX_JOURNAL_BYTES = 512 * 1024

/** What an entry needs besides its texts. It includes room for a short error, so that each entry can end. */
export const ENTRY_BYTES = 400
/** The reference to a shorter value would save next to nothing. */
export const ALWAYS_INLINE_BYTES = 512

const ADVICE = 'use map for many inputs, or split the work among children; a loop can call restart'
/** The limits, as errors state them. */
export const ENTRIES_LIMIT = `a task has at most ${MAX_JOURNAL_ENTRIES} steps, children, sleeps and events; ${ADVICE}`
export const BYTES_LIMIT = `the journal of a task has at most ${MAX_JOURNAL_BYTES / 1024} KiB; ${ADVICE}`

/**
 * How large each of `count` further values may be, to go into a journal of this size. A larger value is stored like a large
 * result, and the journal gets its reference. Values fill only half of a journal, so that later entries find room.
 */
export function inlineBytesOf(journalBytes: number, count = 1): number {
  return Math.max(
    ALWAYS_INLINE_BYTES,
    Math.floor((MAX_JOURNAL_BYTES / 2 - journalBytes) / Math.max(1, count)),
  )
}

const UNESCAPED_ASCII = /^[ !#-[\]-~]*$/

/** The size of a text as a string in JSON. */
export function storedBytes(text: string): number {
  return UNESCAPED_ASCII.test(text) ? text.length + 2 : Buffer.byteLength(JSON.stringify(text))
}

export type EntryKind = 'step' | 'child' | 'sleep' | 'event' | 'job'

export interface EntryEnd {
  readonly status: TaskEnd
  /** The encoded value or its reference, or the `TaskError` as JSON. */
  readonly value: string
  readonly atMs: number
  /** Ends count from 0. A replay delivers them in this order, so that `Promise.race` has the same winner. */
  order: number
}

/** Something that a task has begun. Times are by the servers' clock. */
export interface JournalEntry {
  readonly name: string
  readonly kind: EntryKind
  /** The task of a child or a job, or the name of an event. */
  readonly subject?: string | undefined
  /** How many ends the task had seen when it began this entry. */
  after: number
  readonly startedAtMs: number
  /** When a sleep or the backoff of a step ends, or the wait for an event fails. */
  readonly dueAtMs?: number | undefined
  readonly childId?: TaskId | undefined
  /** Absent if the job could not be submitted. */
  readonly jobId?: string | undefined
  readonly allowFailures?: boolean | undefined
  /** Only for a step with `attempts` of its own: how many of its runs have ended. It stays open between them. */
  readonly attempts?: number | undefined
  /** The short `TaskError` of an open step's last run, as JSON. */
  readonly error?: string | undefined
  /** See `StepRequest.isAhead`. */
  readonly isAhead?: true | undefined
  /** The wait had lost a race, so a later wait has got its event. */
  isPassedOn?: true | undefined
  /** The entry has made its task a dead letter, so a retry repeats it. */
  isCause?: true | undefined
  /** The result of a child that has failed, and has succeeded after its own retry. */
  lateResult?: string | undefined
  end?: EntryEnd | undefined
}

/** Whether this step has waited out its backoff, and may run again. */
export function isReadyStep({ kind, end, dueAtMs }: JournalEntry): boolean {
  return kind === 'step' && end === undefined && dueAtMs === undefined
}

/** Whether a further attempt repeats this entry if it has failed. A child, and each task of a job, have had their own attempts. So may a step. */
export function isRepeatable({ kind, jobId, attempts }: JournalEntry): boolean {
  return (kind === 'step' && attempts === undefined) || (kind === 'job' && jobId === undefined)
}
