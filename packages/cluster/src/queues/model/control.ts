// The requests with which people find and change tasks.

import type { TaskAddress } from '../../base/tasks/own-id.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import type { Filter } from './task-filter.ts'

/** The parts of a task that get new values. */
export interface Changes {
  readonly delayMs?: number | undefined
  readonly atMs?: number | undefined
  readonly priority?: number | undefined
  /** The encoded value, or its reference. */
  readonly input?: string | undefined
}

export interface ChangeRequest {
  readonly type: 'change'
  readonly verb: 'change' | 'runNow' | 'retry'
  readonly id: TaskId
  /** Random. The task keeps the last token, so the next leader recognizes a repeated request. */
  readonly token: string
  readonly changes: Changes
  /** Only for `retry`. */
  readonly fromStep?: string | undefined
  readonly by: string
}

/** `unfit`: the task is in the wrong state. `later`: a worker may still have the task, so ask again. */
export type ChangeAnswer =
  | { readonly type: 'applied' | 'unfit' | 'later' }
  | { readonly type: 'refused' | 'full'; readonly reason: string; readonly isUploadGone?: true }

export type BulkAction = 'cancel' | 'retry' | 'discard' | 'runNow' | 'remove'

/** An action, and the tasks that it applies to. */
export interface Selection {
  readonly action: BulkAction
  readonly queue: string
  readonly filter: Filter
}

/**
 * A task that an action has selected. Its ticket reveals a later change. A numeric `group` identifies its
 * shelf, and is set only if the action may handle the task out of order.
 */
export type Target = readonly [id: TaskId, ticket: Ticket, group?: 'child' | number]

/** A shelf whose tasks all match. `id` belongs to its row, and `sampleId` to one of its tasks. */
export type ShelfTarget = readonly [id: TaskId, sampleId: TaskId, count: number]

/** The answer to `select`, in the order of the adds. `next` is the `after` of the next request. */
export interface Selected {
  readonly targets: readonly Target[]
  readonly next?: number | undefined
  /** The size of the tasks. */
  readonly bytes?: number
}

/** What the audit log says about an action. */
export interface Audited {
  /** Only in the first request of an action: the number of all its targets. */
  readonly total?: number | undefined
  readonly by: string
  /** Default: the name of the bulk method, such as `queue.retryAll`. */
  readonly auditAs?: string
}

export interface ApplyRequest extends Selection, Audited {
  readonly type: 'apply'
  readonly targets: readonly Target[]
  /** The targets that earlier answers have reported. Their outcomes may have left the ledger since. */
  readonly cancelledChildren?: readonly TaskId[] | undefined
  /** The delay of the first target, and what each further target adds to it. */
  readonly spread?: { readonly firstMs: number; readonly stepMs: number } | undefined
}

/** Discards dead letters without reading them. It is answered like `apply`. */
export interface DiscardShelvesRequest extends Pick<Selection, 'queue'>, Audited {
  readonly type: 'discardShelves'
  readonly targets: readonly ShelfTarget[]
}

/** The answer to `apply`. The action has changed `count` of the first `handled` targets. */
export interface Applied {
  readonly handled: number
  readonly count: number
  /** The tasks of the same queue that were cancelled along with a target. */
  readonly cancelledChildren?: readonly TaskId[] | undefined
}

/** The answer to `removeQueue`. A number is the `from` of the next request. */
export type Removal = 'removed' | 'hasTasks' | number

/** Removes the newest outcomes that match, after the position `from`. */
export interface RemoveOutcomesRequest extends Omit<Selection, 'action'> {
  readonly type: 'removeOutcomes'
  readonly from: { readonly after?: number; readonly afterMs?: number }
  readonly by: string
}

/** The answer to `removeOutcomes`. `next` is the `from` of the next request. */
export interface RemovedOutcomes {
  readonly count: number | 'busy'
  readonly next: RemoveOutcomesRequest['from'] | undefined
}

export type ControlRequest =
  /** Answered with the id of the task that has this own id. */
  | { readonly type: 'resolve'; readonly address: TaskAddress }
  | ChangeRequest
  | ApplyRequest
  | DiscardShelvesRequest
  /** Ends what `RetryLaterError`s have asked of one key, or else of the queue and all keys. */
  | {
      readonly type: 'endHolds'
      readonly queue: string
      readonly key?: string | undefined
      readonly by: string
    }
  | { readonly type: 'removeQueue'; readonly queue: string; readonly from: number; readonly by: string }
