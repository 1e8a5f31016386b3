import type { Random } from '@conclave/core'
import type { Confirmed, Item } from '../dispatch/backlog.ts'
import { TimeQueue } from '../dispatch/time-queue.ts'
import { PAGE_TASKS, ROW_BYTES, type AttemptPage, type AttemptRow } from './failed-attempts.ts'
import {
  hasOneAttempt,
  isSuspect,
  MAX_LAPSES,
  mayRunAgain,
  planRetry,
  type FailureCause,
  type PlannedRetry,
  type RetryPolicy,
} from '../base/tasks/retry-rules.ts'
import type { JobWrite } from './job-write.ts'
import { TaskState, type TaskStates } from './task-states.ts'

/** An upper limit for what a page adds to a write besides its rows. */
const PAGE_BYTES = 512

/** A task with failed attempts. Each failure replaces the object. */
interface History {
  /** How many attempts count. */
  readonly attempts: number
  readonly dueAtMs: number
  /** See `AttemptHistory.doubts`. */
  readonly doubts: number | undefined
  isUnwritten?: boolean
}

/** A failed attempt that is not durable yet. */
interface Failure extends Confirmed {
  readonly history: History
}

/**
 * The tasks of a job that need another attempt, and when each attempt is due. A failure is durable before the next attempt
 * begins. So the next leader knows it, and the next attempt has a higher fencing token.
 */
export class RetryQueue {
  readonly #states: TaskStates
  readonly #random: Random
  readonly #policy: RetryPolicy
  /** Tasks that can be handed out at once. */
  readonly #due: number[] = []
  readonly #delayed = new TimeQueue<number>()
  /**
   * Tasks that have only one attempt left, and that were lost with a worker before. Each runs alone on an idle worker for some
   * time. So if that worker dies, no other task can be the cause.
   */
  #suspects: number[] = []
  /** Last attempts that an earlier leader may have given to a worker. They wait for `endReservation`. */
  readonly #reserved = new Set<number>()
  readonly #histories = new Map<number, History>()
  /** The numbers of the pages that have a znode. */
  readonly #stored = new Set<number>()
  /** The pages that must be written, with the failures that wait for them. */
  readonly #changed = new Map<number, Failure[]>()
  #writing: Failure[] = []

  constructor(states: TaskStates, policy: RetryPolicy, random: Random) {
    this.#states = states
    this.#random = random
    this.#policy = policy
  }

  /** Continues from a page that an earlier leader wrote at this time. */
  restore({ number, rows }: AttemptPage, writtenAtMs: number): void {
    this.#stored.add(number)
    for (const [index, attempts, waitMs, doubts] of rows) {
      if (this.#states.of(index) === TaskState.pending) {
        this.#histories.set(index, { attempts, dueAtMs: writtenAtMs + waitMs, doubts: doubts ?? undefined })
        this.#schedule(index)
        if (!mayRunAgain(this.#policy, { attempts })) this.#reserved.add(index)
      } else this.#change(number * PAGE_TASKS)
    }
  }

  get isReserved(): boolean {
    return this.#reserved.size > 0
  }

  endReservation(): void {
    for (const index of this.#reserved)
      if (this.#states.of(index) === TaskState.setAside) this.#schedule(index)
    this.#reserved.clear()
  }

  /** Returns the number of the next attempt at a task. */
  nextAttempt(index: number): number {
    return (this.#histories.get(index)?.attempts ?? 0) + 1
  }

  /** A worker has this attempt, so the attempts before it have failed. */
  adopt(index: number, attempt: number): void {
    if (attempt >= this.nextAttempt(index)) this.#reserved.delete(index)
    if (attempt <= this.nextAttempt(index)) return
    this.#histories.set(index, {
      attempts: attempt - 1,
      dueAtMs: 0,
      doubts: this.#histories.get(index)?.doubts,
    })
  }

  /** Returns what follows this attempt, or `undefined` if the task has failed for good. */
  plan([index, attempt]: Item, cause: FailureCause, isLapse: boolean = false): PlannedRetry | undefined {
    const history = { attempts: attempt - 1, doubts: this.#histories.get(index)?.doubts }
    const { attempts, doubts = 0 } = history
    // A job stores no count of losses, so its doubts serve as that count.
    if (isLapse && cause !== 'lostWaiting' && doubts < MAX_LAPSES && !hasOneAttempt(this.#policy))
      return { attempts, doubts: doubts + 1, waitMs: 0 }
    return planRetry(this.#policy, history, cause, () => this.#random.float())
  }

  /** The task is tried again when its failure is durable, and its backoff has ended. */
  retry(task: Confirmed, { attempts, doubts, waitMs }: PlannedRetry, nowMs: number): void {
    const history: History = {
      // A worker that was given up can report an old attempt.
      attempts: Math.max(attempts, this.nextAttempt(task.index) - 1),
      dueAtMs: waitMs === 0 ? 0 : nowMs + waitMs,
      doubts,
      isUnwritten: true,
    }
    this.#states.set(task.index, TaskState.failing)
    this.#histories.set(task.index, history)
    this.#change(task.index).push({ ...task, history })
  }

  /** The task has its final result. */
  forget(index: number): void {
    if (this.#histories.size === 0 || !this.#histories.delete(index)) return
    this.#reserved.delete(index)
    this.#change(index)
  }

  /** The job ends without these tasks. If somebody retries it, they begin with their first attempt. */
  forgetAll(): void {
    for (const index of this.#histories.keys()) this.forget(index)
  }

  /** The task can be tried again at once. */
  add(index: number): void {
    // A worker that was given up has come back with the task, and has returned it.
    if (this.#histories.get(index)?.isUnwritten === true) this.#states.set(index, TaskState.failing)
    else if (this.#reserved.has(index)) this.#states.set(index, TaskState.setAside)
    else if (isSuspect(this.#policy, this.#histories.get(index) ?? {})) {
      this.#states.set(index, TaskState.setAside)
      this.#suspects.push(index)
    } else {
      this.#states.set(index, TaskState.pending)
      this.#due.push(index)
    }
  }

  /** Makes the tasks whose backoff has ended available. Returns when the next backoff ends. */
  advance(nowMs: number): number {
    while (this.#delayed.nextAtMs <= nowMs) {
      const index = this.#delayed.shift()
      const isDue = (this.#histories.get(index)?.dueAtMs ?? 0) <= nowMs
      if (isDue && this.#states.of(index) === TaskState.setAside) this.add(index)
    }
    return this.#delayed.nextAtMs
  }

  /** Removes and returns a task that can be handed out. */
  shift(): number | undefined {
    for (let index = this.#due.pop(); index !== undefined; index = this.#due.pop()) {
      if (this.#states.of(index) === TaskState.pending) return index
    }
    return undefined
  }

  /** The next suspect. It remains in the queue until it is assigned. */
  get suspect(): { readonly index: number; readonly doubts: number } | undefined {
    if (this.#suspects.length === 0) return undefined
    this.#suspects = this.#suspects.filter(index => this.#states.of(index) === TaskState.setAside)
    const [index] = this.#suspects
    return index === undefined ? undefined : { index, doubts: this.#histories.get(index)?.doubts ?? 0 }
  }

  get hasChanges(): boolean {
    return this.#changed.size > 0
  }

  get isWritingFailures(): boolean {
    return this.#writing.length > 0
  }

  /** Returns changed pages until `room` bytes are used. */
  cutPages(room: number, nowMs: number): { readonly pages: JobWrite['pages']; readonly bytes: number } {
    const pages: JobWrite['pages'][number][] = []
    let bytes = 0
    for (const [number, failures] of this.#changed) {
      if (bytes >= room) break
      const rows = this.#rowsOf(number, nowMs)
      pages.push({ number, rows, isNew: !this.#stored.has(number) })
      bytes += PAGE_BYTES + rows.length * ROW_BYTES
      this.#stored.add(number)
      this.#changed.delete(number)
      this.#writing.push(...failures)
    }
    return { pages, bytes }
  }

  /** The pages are durable, so their tasks can have another attempt. Returns their failures. */
  confirm(): readonly Confirmed[] {
    const failures = this.#writing
    this.#writing = []
    for (const { index, history } of failures) {
      history.isUnwritten = false
      // A worker may have reported the task again meanwhile.
      if (this.#states.of(index) === TaskState.failing && this.#histories.get(index) === history)
        this.#schedule(index)
    }
    return failures
  }

  #change(index: number): Failure[] {
    const number = Math.floor(index / PAGE_TASKS)
    if (!this.#changed.has(number)) this.#changed.set(number, [])
    return this.#changed.get(number)!
  }

  #schedule(index: number): void {
    this.#states.set(index, TaskState.setAside)
    this.#delayed.push(this.#histories.get(index)!.dueAtMs, index)
  }

  #rowsOf(page: number, nowMs: number): AttemptRow[] {
    const rows: AttemptRow[] = []
    for (let index = page * PAGE_TASKS; index < (page + 1) * PAGE_TASKS; index++) {
      const history = this.#histories.get(index)
      if (history === undefined) continue
      rows.push([
        index,
        history.attempts,
        Math.max(0, Math.ceil(history.dueAtMs - nowMs)),
        history.doubts ?? null,
      ])
    }
    return rows
  }
}
