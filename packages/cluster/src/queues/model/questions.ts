import type { TaskId } from '../../base/tasks/task-id.ts'
import type { Selection } from './control.ts'
import type { TaskTransition } from './insights.ts'
import type { Filter } from './task-filter.ts'
import type { QueueFailure } from './views.ts'

/** Asks for a page of tasks. */
export interface Search {
  /** Absent: all queues. */
  readonly queue: string | undefined
  readonly filter: Filter
  readonly isNewestFirst?: boolean | undefined
  /** The `next` of the page before: a place, or the id of a task that has ended. */
  readonly after?: number | undefined
  /** The `nextAtMs` of the page before. */
  readonly afterMs?: number | undefined
  readonly limit: number
}

/** Where a reader is among the changes of a queue. */
export interface FeedPosition {
  /** Identifies the feed. A new leader starts new feeds. */
  readonly feed: number
  readonly next: number
}

/** Chooses the changes of a feed. */
export interface FeedTopic {
  /** Absent: all queues, which needs `onlyFailures`. */
  readonly queue: string | undefined
  readonly onlyFailures?: boolean | undefined
  readonly results?: boolean | undefined
  readonly progress?: boolean | undefined
}

export interface ChangeDetails {
  readonly ownId?: string | undefined
  /** The encoded result of `succeeded`, or the JSON of `progress`. */
  readonly value?: string | undefined
  /** The error is JSON. */
  readonly failure?:
    (Omit<QueueFailure, 'id' | 'task' | 'atMs' | 'error'> & { readonly error: string }) | undefined
}

export type Change = readonly [
  type: TaskTransition['type'] | 'progress',
  id: TaskId,
  task: string,
  atMs: number,
  details?: ChangeDetails,
]

/** The answer to `changes`. */
export interface Changes extends FeedPosition {
  readonly hasMissed: boolean
  readonly changes: readonly Change[]
}

/** An aggregate needs more reads than one request may make. The leader keeps its progress, so ask again. */
export const UNFINISHED = { isUnfinished: true } as const
export type Unfinished = typeof UNFINISHED

export function isUnfinished(answer: unknown): answer is Unfinished {
  return (answer as Partial<Unfinished>).isUnfinished === true
}

/** Requests that change nothing. */
export type Question =
  | ({ readonly type: 'search' } & Search)
  | { readonly type: 'count' | 'failureGroups'; readonly queue: string | undefined; readonly filter: Filter }
  | { readonly type: 'backlogByKey'; readonly queue: string; readonly limit: number }
  | { readonly type: 'findByKey'; readonly key: string; readonly limit: number }
  /** Answered with `Selected`. With `isCount`, it is an aggregate that counts all targets. */
  | (Selection & { readonly type: 'select'; readonly after: number; readonly isCount?: true })
  /** Answered with a `ShelfTarget` for each shelf whose tasks all match. */
  | (Selection & { readonly type: 'selectShelves' })
  /** With a position, the leader waits some seconds for a change. */
  | (FeedTopic & { readonly type: 'changes'; readonly from: FeedPosition | undefined })
