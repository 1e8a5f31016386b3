import type { AttemptResult } from '../base/tasks/outcome.ts'
import type { Loss } from '../base/tasks/retry-rules.ts'
import type { TaskError } from '../base/tasks/task-error.ts'
import type { Tenure } from '../base/tasks/tenure.ts'

/** `paused`: no further tasks start. `cancelled` is final. */
export type BacklogState = 'open' | 'paused' | 'cancelled'

/** A task with the number of its attempt. */
export type Item = readonly [index: number, attempt: number]

/** A task whose new state is durable, and the worker that has reported it. */
export interface Confirmed {
  readonly index: number
  readonly workerId: string
}

/** What a backlog tells the workers about its tasks. */
export interface BacklogSpec {
  readonly id: string
  /** Names the backlog for the reader of a log. */
  readonly logFields: Readonly<Record<string, string>>
  /** The queue that the tasks see in their context. */
  readonly queue?: string | undefined
  readonly task: string
  /** See `JobRecord.handlerQueue`. */
  readonly handlerQueue?: string | undefined
  /** The option `attempts` of a job. Absent for a queue, where each task has its own. */
  readonly attempts?: number | undefined
  /** The labels that a worker needs. */
  readonly needs: readonly string[]
  /** See `Backlog.isAtMostOnce`. */
  readonly hasOneAttempt: boolean
  /**
   * Among backlogs of one priority, the lowest `order` comes first. A backlog without an end has no `order`.
   * It takes turns with the others, because it would otherwise starve them.
   */
  readonly order: bigint | undefined
}

/** What a worker must know about a task, besides its backlog. */
export interface AttemptOptions {
  readonly priority?: number | undefined
  readonly timeoutMs?: number | undefined
}

/** The tasks that a backlog offers. It is the part of a backlog that a `Placement` needs. */
export interface Supply {
  /** The dispatcher replaces it when the file of the task has been renamed. */
  spec: BacklogSpec
  readonly placement: Placement
  readonly averageRunMs: number
  /** The size of recent results, as text. */
  readonly averageResultChars?: number
  /** The tasks have a rate limit. They get only idle slots, because waiting tasks could start together. */
  readonly isPaced: boolean
  /** How many tasks may start now. */
  readyCount(nowMs: number): number
  /**
   * The next task that may have killed a worker. `doubts` counts how often its last attempt was lost together
   * with other tasks.
   */
  readonly suspect: { readonly index: number; readonly doubts: number } | undefined
  /** Returns the next task, except for suspects. The caller must start or fail it. */
  next(): number | undefined
  /** Marks a task as assigned. Returns the number of the attempt. */
  start(index: number, nowMs: number): number
}

/** A worker, as a `Placement` sees it. */
export interface Taker {
  /** How many more tasks fit into its window. */
  readonly room: number
  readonly slots: number
  readonly isIdle: boolean
  readonly idleSlots: number
  /** How many suspects it runs. */
  readonly suspects: number
  /** Returns `false` if another backlog has the next turn. */
  take(index: number, isSuspect?: boolean): boolean
  /** The worker gets nothing else in this step, and nothing for `forMs` after that. */
  reserve(forMs: number): void
}

/** Decides which worker gets which tasks of a backlog. */
export interface Placement {
  /** Whether a task may move to another worker while it waits for a slot. */
  readonly isMovable: boolean
  /** `takers` can run the tasks. The worker with the least load comes first. */
  place(supply: Supply, takers: readonly Taker[], nowMs: number): void
  /** The first part of `place`. Returns the workers that can take other tasks, with the room that they have left. */
  placeSuspects?(supply: Supply, takers: readonly Taker[], nowMs: number): Taker[]
}

/** Where a task stands in its queue. A higher `priority` comes first, then a lower `turn`, `position` and `arrival`. */
export interface Rank {
  readonly index: number
  readonly priority: number
  /** The turn of the task's key. */
  readonly turn: number
  readonly position: number
  /** A counter of 32 bits, which wraps around. */
  readonly arrival: number
}

/** A worker, as a `Sibling` sees it. */
export interface Runner {
  canRun(spec: Pick<BacklogSpec, 'task' | 'needs' | 'queue'>): boolean
}

/** A backlog whose tasks have a common order with those of the other backlogs of its queue. */
export interface Sibling {
  /** The rank of the next task that is no suspect. */
  nextRank(): Rank | undefined
  /** Whether the queue has tasks that no backlog offers yet, because they are in the store. */
  readonly hasStored: boolean
  /** Whether the worker could run a stored task that precedes the next task. If so, the queue fetches the stored task. */
  awaitsStored(runner: Runner): boolean
}

/**
 * A source of tasks, such as a job. The dispatcher knows where the tasks are, and the backlog knows everything else: their
 * states, retries and limits. A backlog is pure. It makes its results durable through a `BacklogWriter`, or by itself, and
 * then reports them with `backlogsAdvanced`.
 */
export interface Backlog extends Supply {
  readonly state: BacklogState
  /** The priority of the next task. A higher priority comes first. */
  readonly priority: number
  /** Orders the backlogs of one priority that have no `order`. The lowest has waited for longest. */
  readonly turn: number
  readonly sibling?: Sibling | undefined
  /**
   * Whether other backlogs compete for the same limits. If so, each task waits for the `turn` of its backlog.
   */
  readonly sharesLimits: boolean
  /**
   * Whether the backlog must wait for the backlogs that compete with it. No task starts until the next
   * `backlogsAdvanced` names them.
   */
  readonly awaitsRivals: boolean
  optionsOf(index: number): AttemptOptions
  /** Whether the tasks count towards a limit of concurrency. */
  readonly isLimited?: boolean
  /** Whether a job holds back exclusive tasks that a worker may have from an earlier leader. Queues have `Reservations`. */
  readonly isReserved?: boolean
  /** Releases the reserved tasks. Call this once no absent worker can have them. */
  endReservation?(): void
  tenureOf(item: Item): Tenure
  /** Whether an idle slot could start this task before its deadline. */
  canRestartInTime?(index: number): boolean
  /**
   * Whether the task must not begin twice. Such a task gets only an idle slot, and only after its assignment
   * is durable.
   */
  isAtMostOnce(index: number): boolean
  /** Whether a ready task is `isAtMostOnce`. */
  readonly hasAtMostOnce: boolean
  /** Whether some tasks must not begin after a certain time. Workers do not prefetch them, because another slot may be free in time. */
  readonly hasDeadlines?: boolean
  /** When these attempts began, as far as that is known. A later leader passes each to `restoreStart`. */
  startsOf?(items: readonly Item[]): [index: number, atMs: number][]
  restoreStart?(index: number, atMs: number): void
  /** Whether something may wait for the end of this task. Absent: always. */
  isAwaited?(index: number): boolean
  /**
   * The fencing token for new attempts. It is higher than that of each failed attempt. Absent: the leader's
   * token is high enough.
   */
  readonly fencingToken: bigint | undefined
  /** Lets time pass, and returns the next time at which the backlog changes by itself. */
  advance(nowMs: number): number
  /** Whether this attempt may have begun without the backlog's knowledge. */
  isUnknown(item: Item): boolean
  /** Whether the backlog waits for an attempt at this task. */
  isAssigned(index: number): boolean
  /** A worker has the task from an earlier leader or link. Returns `false` if its result is durable. */
  adopt(item: Item, nowMs: number): boolean
  /** The attempt at an assigned task began this long ago. A result can come without this call. */
  begin?(index: number, agoMs: number): void
  /**
   * Takes the result of an attempt. `keep`: the worker must keep it until it is confirmed. `hold`: the task also stays among the
   * worker's tasks until then. `release`: the worker can delete the result.
   */
  settle(result: AttemptResult, from: Reporter, nowMs: number): 'keep' | 'hold' | 'release'
  /** The worker has linked again without this task. The attempt does not count. */
  takeBack(item: Item, workerId: string): void
  /** The worker's process has died while it had this attempt. With `isLapse`, only its lease has ended. */
  lose(item: Item, workerId: string, loss: Loss, codeVersion?: string, isLapse?: boolean): void
  /** Fails all tasks that have no result. */
  refuse(error: TaskError): void
  /**
   * How many slots the backlog could use: its tasks on workers, plus those that wait only for a slot. The
   * backlogs of a queue lack this method, because the queue counts them together.
   */
  usableSlots?(nowMs: number): number
  /** Like `usableSlots`, with the corrections of `pacedDemand`. */
  demand?(nowMs: number): number
  progress(): { readonly pending: number; readonly recorded: number; readonly failed: number }
  validate(isInFlight: (index: number) => boolean): void
}

/** The worker that has a task. */
export interface Holder {
  readonly workerId: string
  readonly codeVersion: string | undefined
}

/** The worker that reports results. */
export interface Reporter extends Holder {
  /** Whether some worker still has the task. */
  isInFlight(index: number): boolean
}
