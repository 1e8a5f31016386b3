// The parts of a shelf's summary that lists and aggregates use. Times are by the clock of the queues.

import type { Ticket } from '../../../base/tasks/task-id.ts'

/** The tasks with one key or one pattern of errors. The times are those of their adds or failures. */
export type DigestGroup = readonly [
  name: string,
  count: number,
  firstPlace: Ticket,
  firstAtMs: number,
  lastAtMs: number,
  /** The place of the task with `lastAtMs`. */
  lastPlace: Ticket,
]

export interface DigestGroups {
  /** The largest first. */
  readonly largest: readonly DigestGroup[]
  /** The average size of the other groups. Absent if there are none. */
  readonly otherSize?: number | undefined
}

/** Describes all tasks of a shelf, or those that match a filter. It is plain data. */
export interface Digest {
  readonly count: number
  readonly firstPlace: Ticket
  readonly lastPlace: Ticket
  /** The live tasks by their `key`, or else their `orderKey`. */
  readonly keys?: DigestGroups | undefined
  readonly failures?: DigestGroups | undefined
}

/** Tells which shelves a search can skip. It is plain data. */
export interface Bounds {
  readonly firstTicket: Ticket
  readonly lastTicket: Ticket
  /** When the last task is due, or expires. 0: at once. */
  readonly lastDueAtMs: number
  /** Only for dead letters. */
  readonly firstEndedAtMs?: number | undefined
  readonly lastEndedAtMs?: number | undefined
  /** Whether a task has an error or a history. */
  readonly hasErrors?: true | undefined
  readonly hasOrderKeys?: true | undefined
  /** The keys and order keys that the header lacks. See `encodeKeyFilter`. */
  readonly keyFilter?: string | undefined
}
