import type { QueueEntry } from '../ledger/catalogue.ts'
import { NONE } from '../ledger/columns.ts'
import type { TaskTable } from '../ledger/task-table.ts'
import { SlotLists } from './slot-lists.ts'

/** The live tasks of each order key, in order. Only the first may run. */
export class OrderKeys {
  readonly #tasks: TaskTable
  readonly #lists = new SlotLists()
  /** Until when an aborted attempt may run, by queue and key. The earliest time is first. A key may have no task meanwhile. */
  readonly #kept = new Map<string, number>()

  constructor(tasks: TaskTable) {
    this.#tasks = tasks
  }

  grow(capacity: number): void {
    this.#lists.grow(capacity)
  }

  /** Returns the slot of the first task with this key, or `NONE`. */
  firstOf(queue: QueueEntry, key: string): number {
    return queue.orderKeys.get(key)?.head ?? NONE
  }

  /** Returns the task that this live task waits for, or the task itself. */
  firstBefore(slot: number): number {
    return this.#tasks.orderKeys[slot]?.head ?? slot
  }

  /** When the first kept key can pass. */
  get passAtMs(): number {
    return this.#kept.size === 0 ? Infinity : this.#kept.values().next().value!
  }

  /** No task with this key starts before this time. It must not be earlier than that of another key. */
  keep(name: string, untilMs: number): void {
    this.#kept.delete(name)
    this.#kept.set(name, untilMs)
  }

  keptUntilMs(slot: number): number {
    return this.#kept.size === 0 ? 0 : (this.#kept.get(this.nameOf(slot) ?? '') ?? 0)
  }

  /** Forgets the keys whose time is over, and yields their names. */
  *pass(nowMs: number): Generator<string> {
    for (const [name, untilMs] of this.#kept) {
      if (untilMs > nowMs) return
      this.#kept.delete(name)
      yield name
    }
  }

  /** Puts the task behind all tasks with its key. Returns whether it is the first. */
  join(slot: number): boolean {
    const key = this.#tasks.orderKeys[slot]
    if (key === undefined) return true
    this.#lists.push(key, slot)
    return key.head === slot
  }

  /** Returns the task that has become the first, or `NONE`. */
  leave(slot: number): number {
    const key = this.#tasks.orderKeys[slot]
    if (key === undefined) return NONE
    const wasFirst = key.head === slot
    this.#lists.remove(key, slot)
    return wasFirst ? key.head : NONE
  }

  /** Identifies the task's key among all queues. The name of a queue contains no slash. */
  nameOf(slot: number): string | undefined {
    const key = this.#tasks.orderKeys[slot]
    return key && `${this.#tasks.kinds[slot]!.queue.name}/${key.text}`
  }
}
