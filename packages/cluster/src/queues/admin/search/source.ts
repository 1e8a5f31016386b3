// A search sees rows, shelves, pages of outcomes and volumes as `Source`s. Each becomes a source only if it
// may match the filter. `merge.ts` scans sources in order until a page of a list is full. `aggregate.ts`
// visits all sources to count or group their tasks, and takes a summary instead of a scan where it can.

import type { Shelf } from '../../ledger/tasks/shelf.ts'
import type { FoundTask, Subject } from './task-views.ts'

/** A position in a list: the id and the end of an outcome, or else the place of a task and 0. */
export interface Position {
  readonly id: number
  readonly atMs: number
}

/** Tells the sources where a search begins, and receives their matches. */
export interface Cursor {
  readonly from: Position
  readonly isNewestFirst: boolean
  /** Whether the search still needs tasks after this position. */
  wants(bound: Position): boolean
  /** Takes matches in any order. A row is valid only during the call. */
  add(tasks: readonly FoundTask[]): void
}

export interface Source {
  /** All its tasks come after this position. */
  readonly bound: Position
  /** The size of the object that a scan reads from the store, if the read counts towards a limit. */
  readonly bytes?: number
  /** Its matches as an aggregate needs them, if they are known without a scan. */
  readonly summary?: readonly Group[] | undefined
  /** Set by a scan that has proved that no later search with this filter needs the source. */
  isRuledOut?: boolean
  /** Gives some matches to the cursor, with bounded work. Returns the sources that have the other matches. */
  scan(): readonly Source[] | Promise<readonly Source[]>
}

/** What an aggregate groups the tasks by. With `count`, all tasks form one group. */
export type Topic = 'count' | 'keys' | 'failures'

/** The tasks with one key, or with one name and one pattern of errors. Times are by the servers' clock. */
export interface Group {
  name: string
  task: string
  count: number
  waiting: number
  delayed: number
  running: number
  firstPlace: number
  firstAtMs: number
  lastAtMs: number
  lastPlace: number
  /** The task with `lastAtMs`, or its shelf. */
  last?: Pick<Subject, 'id' | 'error'> | Shelf
}

export function startOf(isNewestFirst: boolean): Position {
  const most = Number.MAX_SAFE_INTEGER
  return isNewestFirst ? { id: most, atMs: most } : { id: -most, atMs: 0 }
}
