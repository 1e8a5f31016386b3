import type { AuditEntry } from '@conclave/core'
import type { DispatchEvent } from '../../dispatch/dispatch-events.ts'
import type { Found } from '../../storage/store/term-objects.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import type { Fold } from '../ledger/fold.ts'
import type { Loan } from '../ledger/tasks/loans.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type { QueueLeaderMessage } from '../model/messages.ts'

/** One znode of the log. */
export interface Commit {
  readonly generation: number
  /** Counts from 0 in each generation. */
  readonly index: number
  readonly lines: readonly string[]
  /** The ledger's next ticket at its start, and the queues that it changes. A repair needs both if it is lost. */
  readonly ticket: number
  readonly queues: readonly string[]
  /** An attempt was given up. Later attempts need the zxid of this commit as their fencing token. */
  readonly needsZxid: boolean
  /** A task has a fixed start. The leader must check that nobody has set the servers' clock. */
  readonly needsServerTime?: boolean
}

export type QueueEffect =
  /** Write it in a fenced transaction, and call `committed`. Only one is in flight at a time. */
  | { readonly type: 'commit'; readonly commit: Commit }
  /** The ledger has moved its recent outcomes into this fold. Look them up there. */
  | { readonly type: 'packed'; readonly fold: Fold }
  /** The log before the fold is durable. Write the fold, delete what it replaces, and call `folded`. */
  | { readonly type: 'fold'; readonly fold: Fold }
  | { readonly type: 'dispatch'; readonly event: DispatchEvent<never> }
  /** `link` numbers the links from producers. */
  | {
      readonly type: 'tell'
      readonly link: number
      readonly message: QueueLeaderMessage
      readonly lines?: readonly string[] | undefined
    }
  /** Send these entries, a JSON array, to the running attempt that owns the journal. */
  | {
      readonly type: 'news'
      readonly workerId: string
      readonly backlogId: string
      readonly ticket: Ticket
      readonly entries: string
    }
  /** Call `endJob` when this job of the task is over. */
  | {
      readonly type: 'followJob'
      readonly id: TaskId
      readonly jobId: string
      readonly allowFailures: boolean
    }
  | { readonly type: 'removeJob'; readonly jobId: string }
  /** See `TermObjects`. `takeEffects` must follow each `done`. */
  | { readonly type: 'writeObject'; readonly data: Buffer; readonly done: (name: string) => void }
  | {
      readonly type: 'readObject'
      readonly name: string
      readonly done: (found: Found) => void
      /** See `TermObjects.read`. */
      readonly onUnreadable: () => void
    }
  | { readonly type: 'removeObjects'; readonly names: readonly string[] }
  | { readonly type: 'shelfLost'; readonly shelf: Shelf; readonly problem: string }
  | { readonly type: 'loanLost'; readonly loan: Loan; readonly problem: string }
  | { readonly type: 'deferredRefused'; readonly reason: string }
  | { readonly type: 'audit'; readonly entry: AuditEntry }
  /** Everything before `whenDurable` is durable. */
  | { readonly type: 'durable'; readonly resolve: () => void }

/** The commit whose end makes the present state durable, if there is one. */
type Log = { readonly last: { readonly effects: QueueEffect[] } | undefined }

/** Collects what the queue leader must do. */
export class Effects {
  readonly #log: Log
  #due: QueueEffect[] = []

  constructor(log: Log) {
    this.#log = log
  }

  push(effect: QueueEffect): void {
    this.#due.push(effect)
  }

  dispatch(event: DispatchEvent<never>): void {
    this.#due.push({ type: 'dispatch', event })
  }

  /** Holds the effect back until the present state is durable. */
  whenDurable(effect: QueueEffect): void {
    ;(this.#log.last?.effects ?? this.#due).push(effect)
  }

  take(): QueueEffect[] {
    const due = this.#due
    this.#due = []
    return due
  }
}
