// The model is all that clients and the leader share. This file has their messages: frames carry adds and
// commands, and requests either read (`questions.ts`) or change tasks (`control.ts`). `views.ts` and
// `insights.ts` have the public forms of the answers. Without a leader, frames go to the inbox
// (`inbox-*.ts`).

import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { TaskAddress } from '../../base/tasks/own-id.ts'
import type { TaskKind, TaskPlacing } from '../../base/tasks/step-request.ts'
import type { TaskId } from '../../base/tasks/task-id.ts'
import type { ControlRequest, RemoveOutcomesRequest } from './control.ts'
import type { Note } from './notes.ts'
import type { Question, Search } from './questions.ts'
import type { QueueChanges } from './queue-settings.ts'
import type { QueuedTaskInfo, QueuedTaskState } from './views.ts'

/** A change that is applied exactly once, like an add. The line of `send` is the event's value. */
export type Command =
  | {
      readonly type: 'configure'
      readonly queue: string
      readonly changes: QueueChanges
      /** Absent in frames that 0.3.0 has left in the inbox. */
      readonly by?: string
    }
  | { readonly type: 'send'; readonly id: TaskId | TaskAddress; readonly event: string }
  | { readonly type: 'cancel'; readonly id: TaskId }

export type TaskCommand = Exclude<Command, { readonly type: 'configure' }>

/** An add names its kind by the index in the frame's list. Its line is the input. */
export type FrameItem = number | readonly [kind: number, placing: TaskPlacing] | Command

/** A batch from a producer, which sends one at a time. The leader ignores a repeated `number`. */
export interface Frame {
  readonly producer: number
  readonly number: number
  /** The items have consecutive ids. */
  readonly firstId: TaskId
  readonly kinds: readonly TaskKind[]
  readonly items: readonly FrameItem[]
  /** Set by a hub: why no queue has room for these adds. */
  readonly whyFull?: string | undefined
}

/** The fate of an item that was not simply applied. Records and messages list these as `notes`. */
export type ItemStatus =
  /** The queue had no room for this add, or for its later adds in the frame. */
  | readonly [index: number, type: 'full', reason: string]
  | readonly [index: number, type: 'duplicate', firstId: TaskId]
  | readonly [index: number, type: 'missing']
  | readonly [index: number, type: 'refused', reason: string, fullQueue?: string]

/** Returns why each add of a frame has found no room, by its index. */
export function refusedAdds({ kinds, items }: Frame, notes: readonly ItemStatus[]): Map<number, string> {
  const refused = new Map<number, string>()
  const queueAt = (index: number): string | undefined => {
    const item = items[index]!
    return isCommand(item) ? undefined : kinds[typeof item === 'number' ? item : item[0]]!.queue
  }
  for (const status of notes) {
    if (status[1] !== 'full') continue
    for (let index = status[0]; index < items.length; index++)
      if (queueAt(index) === queueAt(status[0])) refused.set(index, status[2])
  }
  return refused
}

export function isCommand(item: FrameItem): item is Command {
  return typeof item === 'object' && 'type' in item
}

/** `moved`: a duplicate, or a debounced task. Its value is the id of the task that stands for it. */
export type OutcomeStatus = 'succeeded' | 'failed' | 'cancelled' | 'moved'

type Decoded = 'id' | 'state' | 'parentId' | 'error' | 'steps' | 'history'

/** The answer to `inspect`. The input, the result and the error are still encoded. */
export interface TaskView extends Omit<QueuedTaskInfo, Decoded> {
  readonly id: TaskId
  readonly state: QueuedTaskState | 'moved'
  readonly parentId?: TaskId | undefined
  readonly input?: string | undefined
  readonly result?: string | undefined
  readonly error?: string | undefined
  readonly journal?: readonly JournalEntry[] | undefined
  readonly history?: readonly Note[] | undefined
}

export interface TaskViews {
  readonly views: readonly TaskView[]
  /** Where each task is in the list. */
  readonly positions: readonly Pick<Search, 'after' | 'afterMs'>[]
  readonly next: number | undefined
  /** For outcomes: when the last of these tasks has ended. */
  readonly nextAtMs?: number | undefined
  /** The page is not full, because one request may read only so many objects. */
  readonly isCut?: true
}

/** Requests need a leader. Sending a request twice is safe, but see `ANSWERED_ONCE`. */
export type Request =
  | Question
  | ControlRequest
  | RemoveOutcomesRequest
  /** Answered with whether the task has existed. */
  | { readonly type: 'remove'; readonly id: TaskId; readonly by: string }
  /** A hub sets `hidesKeys` for a caller that may read only figures. */
  | { readonly type: 'stats'; readonly queue?: string | undefined; readonly hidesKeys?: true }
  | { readonly type: 'inspect'; readonly id: TaskId }
  /** A plain `search`, as 0.10.0 sends it. */
  | {
      readonly type: 'list' | 'listEnded'
      readonly queue: string
      readonly state: QueuedTaskState | undefined
      readonly after: number
      readonly limit: number
    }
  | { readonly type: 'cancel'; readonly id: TaskId; readonly by: string }
  /** Answered when the workers have returned the tasks that a pause or a new limit holds back. */
  | { readonly type: 'awaitWorkers' }
  /** Asks for the watched tasks that no node can run. */
  | { readonly type: 'stalledWaits' }
  /** Asks which of these owners no longer need their large values. */
  | { readonly type: 'unusedOwners'; readonly owners: readonly string[] }
  | DeadLetterRequest

/** Retries or discards one dead letter. */
export interface DeadLetterRequest {
  readonly type: 'retry' | 'discard'
  readonly queue: string
  readonly id: TaskId
  readonly by: string
}

/** These change nothing. A hub closes all other requests to its narrow scopes. */
export const READING_REQUESTS: ReadonlySet<string> = new Set<Request['type']>([
  'stats',
  'inspect',
  'resolve',
  'list',
  'listEnded',
  'search',
  'count',
  'failureGroups',
  'backlogByKey',
  'findByKey',
  'select',
  'changes',
  'stalledWaits',
])

/** Repeating one of these requests would report that nothing has changed. So each has a token, and the leader keeps its first answer. */
export const ANSWERED_ONCE: ReadonlySet<string> = new Set<Request['type']>([
  'cancel',
  'remove',
  'retry',
  'discard',
  'removeOutcomes',
])

/** 0.10.0 wraps some of its requests like this. */
interface Guarded {
  readonly type: 'guarded'
  readonly request: Request
}

export function unguard(request: Request | Guarded): Request {
  return request.type === 'guarded' ? request.request : request
}

/** The answer to `stalledWaits`. */
export type StalledWaits = readonly (readonly [reason: string, ids: readonly TaskId[]])[]

/** The answer to `retry` and `discard`. */
export interface Swept {
  readonly count: number
}

export type ProducerMessage = {
  /** The producer has written to the inbox, so the leader must read the inbox first. */
  readonly afterInbox?: true | undefined
} &
  /** With `watch`, the producer also watches each task that the frame adds. That saves it a message. */
  (
    | {
        readonly type: 'frame'
        readonly frame: Frame
        readonly watch?: true | undefined
        /** Set by a hub that does not trust the sender: the session that must own the producer and its ids. */
        readonly seat?: string | undefined
      }
    | { readonly type: 'watch' | 'unwatch'; readonly ids: readonly TaskId[] }
    | {
        readonly type: 'request'
        readonly number: number
        readonly request: Request | Guarded
        readonly token?: string | undefined
      }
  )

export type QueueLeaderMessage =
  /** `isWatched`: the outcome of each item will follow. */
  | {
      readonly type: 'added'
      readonly number: number
      readonly notes: readonly ItemStatus[]
      readonly isWatched?: boolean
    }
  /** The znode of the producer or of an upload is gone. The frame may be a repeat, and is not applied. */
  | { readonly type: 'forgotten'; readonly number: number }
  /** Each line is the value of the outcome at its position. `statuses` is absent if all have succeeded. */
  | {
      readonly type: 'outcomes'
      readonly ids: readonly TaskId[]
      readonly statuses?: readonly (OutcomeStatus | 'missing')[] | undefined
    }
  /** Its line is the answer as JSON. With `isKept`, it is the first answer to a request with this token. */
  | { readonly type: 'answer'; readonly number: number; readonly isKept?: true }
  /** This request, or the watch of these ids, has failed because the store is down. */
  | {
      readonly type: 'unavailable'
      readonly reason: string
      readonly number?: number
      readonly ids?: readonly TaskId[]
    }
  /** The request would cost the leader too much. */
  | { readonly type: 'refused'; readonly number: number; readonly reason: string }
  /** The term has ended. */
  | { readonly type: 'deposed' }
