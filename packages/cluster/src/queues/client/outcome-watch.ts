import { deferred, onNextTurn, type Deferred, YoungMap } from '@conclave/core'
import { batchesOf } from '../../base/link/link.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import { formatTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { TaskCancelledError, TaskFailedError, TaskNotFoundError } from '../model/errors.ts'
import type { Frame, QueueLeaderMessage, ProducerMessage } from '../model/messages.ts'

/** Somebody who waits for the encoded result of a task. */
export interface Waiter extends Deferred<string> {
  /** The task that it waits for now. A duplicate and a debounced task point to another task. */
  id: TaskId
  /** Its caller has given a timeout or a signal. */
  isLimited?: boolean
}

/** The outcomes that this process waits for. It asks each leader for them, in batches. */
export class OutcomeWatch {
  readonly #send: (message: ProducerMessage) => void
  readonly #waiters = new YoungMap<TaskId, Waiter[]>()
  /** The ids that the leader does not know about yet. */
  #unsent: TaskId[] = []

  /** The ids of the last frame. While `isWatched`, all their outcomes will arrive without a request. */
  #frame = { firstId: 0, count: 0, waits: 0, isWatched: false }

  constructor(send: (message: ProducerMessage) => void) {
    this.#send = send
  }

  /** Whether the next frame should watch its tasks, because most tasks of the last frame were awaited. */
  get isEager(): boolean {
    return 2 * this.#frame.waits > this.#frame.count
  }

  /** The number of tasks that somebody waits for. */
  get size(): number {
    return this.#waiters.size
  }

  /** Call this before the adds of a frame resolve. */
  onAdded({ firstId, items }: Frame, isWatched: boolean): void {
    this.#frame = { firstId, count: items.length, waits: 0, isWatched }
  }

  wait(id: TaskId): Waiter {
    const waiter = deferred<string>() as Waiter
    this.#add(id, [waiter])
    return waiter
  }

  abandon(waiter: Waiter): void {
    const { id } = waiter
    const others = this.#waiters.get(id)?.filter(each => each !== waiter)
    if (others === undefined) return
    if (others.length > 0) return this.#waiters.set(id, others)
    this.#waiters.delete(id)
    this.#miss(id)
    this.#send({ type: 'unwatch', ids: [id] })
  }

  onLinked(): void {
    this.#frame.isWatched = false
    this.#unsent = [...this.#waiters.keys()]
    this.#flush()
  }

  onOutcomes(
    { ids, statuses }: Extract<QueueLeaderMessage, { type: 'outcomes' }>,
    lines: readonly string[],
  ): void {
    for (const [at, id] of ids.entries()) {
      const waiters = this.#waiters.get(id)
      this.#miss(id)
      if (waiters === undefined) continue
      this.#waiters.delete(id)
      const status = statuses?.[at] ?? 'succeeded'
      if (status === 'moved') this.#add(Number(lines[at]) as TaskId, waiters)
      else if (status === 'succeeded') for (const waiter of waiters) waiter.resolve(lines[at]!)
      else for (const waiter of waiters) waiter.reject(errorOf(formatTaskId(id), status, lines[at]!))
    }
  }

  /** The leader cannot tell the outcomes of these tasks, and does not watch them. */
  fail(ids: readonly TaskId[], error: Error): void {
    for (const id of ids) {
      for (const waiter of this.#waiters.get(id) ?? []) waiter.reject(error)
      this.#waiters.delete(id)
      this.#miss(id)
    }
  }

  /** Ends the waits for a task that have no limit of their own. */
  failUnlimited(id: TaskId, error: () => Error): void {
    for (const waiter of this.#waiters.get(id) ?? []) {
      if (waiter.isLimited === true) continue
      this.abandon(waiter)
      waiter.reject(error())
    }
  }

  ids(): TaskId[] {
    return Array.from(this.#waiters, ([id]) => id)
  }

  failAll(errorFor: (id: TaskId) => unknown): void {
    for (const [id, waiters] of this.#waiters) for (const waiter of waiters) waiter.reject(errorFor(id))
    this.#waiters.clear()
  }

  #add(id: TaskId, waiters: Waiter[]): void {
    for (const waiter of waiters) waiter.id = id
    const others = this.#waiters.get(id)
    this.#waiters.set(id, others?.concat(waiters) ?? waiters)
    if (others !== undefined) return
    const isOfFrame = this.#isOfFrame(id)
    if (isOfFrame) this.#frame.waits++
    if (!(isOfFrame && this.#frame.isWatched) && this.#unsent.push(id) === 1) onNextTurn(() => this.#flush())
  }

  /** The leader no longer watches this task, so a further wait must ask again. */
  #miss(id: TaskId): void {
    if (this.#isOfFrame(id)) this.#frame.isWatched = false
  }

  #isOfFrame(id: TaskId): boolean {
    return id >= this.#frame.firstId && id < this.#frame.firstId + this.#frame.count
  }

  #flush(): void {
    const unsent = this.#unsent.filter(id => this.#waiters.has(id))
    this.#unsent = []
    for (const ids of batchesOf(unsent, () => 64)) this.#send({ type: 'watch', ids })
  }
}

/** Whether an error of `result` means that the task has ended. */
export function isEnding(error: unknown): boolean {
  return [TaskFailedError, TaskCancelledError, TaskNotFoundError].some(type => error instanceof type)
}

/** Returns the error for a task that the servers have lost. */
export function lostTaskError(taskId: string): TaskNotFoundError {
  return new TaskNotFoundError(
    taskId,
    `task ${taskId} is gone, because the servers have lost the data of the queues`,
  )
}

function errorOf(id: string, status: 'failed' | 'cancelled' | 'missing', value: string): Error {
  if (status === 'failed') return new TaskFailedError(id, JSON.parse(value) as TaskError)
  return status === 'cancelled' ? new TaskCancelledError(id) : new TaskNotFoundError(id)
}
