import type { BegunItem } from '../base/link/messages.ts'
import type { AttemptResult } from '../base/tasks/outcome.ts'
import type { Attempt, AttemptOutcome, AttemptStart } from './run-events.ts'

/** The events of a worker. A backlog is known by the `ownerId` of its attempts. */
export type WorkerEvent =
  /** The attempts are alike: see `areAlike`. */
  | { readonly type: 'assigned'; readonly attempts: readonly Attempt[] }
  | { readonly type: 'begun'; readonly starts: readonly AttemptStart[] }
  | { readonly type: 'ended'; readonly outcomes: readonly AttemptOutcome[] }
  | {
      readonly type: 'released'
      readonly backlogId: string
      readonly indexes: readonly number[]
      readonly isLost?: true | undefined
    }
  | { readonly type: 'dropped'; readonly backlogId: string; readonly isLost?: true | undefined }
  /** A leader is linked, and knows which tasks the worker holds. From now on, it gets every result. */
  | { readonly type: 'linked' }
  | { readonly type: 'unlinked' }
  /** The node is leaving the cluster. Its running tasks have this much time to finish. */
  | { readonly type: 'leave'; readonly withinMs: number }
  /** The leader knows that the worker is leaving, and sends no more tasks. */
  | { readonly type: 'dismissed' }
  /** The time of `wakeAtMs` has come. */
  | { readonly type: 'woke' }

export type WorkerEffect =
  /** For the runner. `ended` follows. */
  | { readonly type: 'add'; readonly attempts: readonly Attempt[] }
  | { readonly type: 'cancel'; readonly ids: readonly number[]; readonly isLost?: true | undefined }
  | { readonly type: 'recall'; readonly ownerIds: readonly string[]; readonly isStrict: true }
  | { readonly type: 'sendBegun'; readonly items: readonly BegunItem[] }
  | {
      readonly type: 'send'
      readonly backlogId: string
      readonly results: readonly AttemptResult[]
      readonly hasMore?: true | undefined
    }
  /** Tell the leader that the worker leaves. `dismissed` follows. */
  | { readonly type: 'sendLeaving' }
  /** The worker has nothing left to do or to report, or its time is up. */
  | { readonly type: 'left' }
