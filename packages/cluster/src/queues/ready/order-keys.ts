import type { OrderKey, QueueEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import { RowLists } from './row-lists.ts'

/** The live tasks of each order key, in order. Only the first may run. */
export class OrderKeys {
  readonly #tasks: TaskTable
  readonly #lists = new RowLists()
  /** The keys that are blocked because an aborted attempt may still run, sorted by the end of the block. */
  readonly #kept = new Map<string, number>()

  constructor(tasks: TaskTable) {
    this.#tasks = tasks
  }

  grow(capacity: number): void {
    this.#lists.grow(capacity)
  }

  /** Returns the row of the first task with this key, or `NONE`. */
  firstOf(queue: QueueEntry, key: string): Row {
    return queue.orderKeys.get(key)?.head ?? NONE
  }

  /** Returns the task that this live task waits for, or the task itself. */
  firstBefore(row: Row): Row {
    return this.#tasks.orderKeys[row]?.head ?? row
  }

  /** Returns the next task with this task's key, or `NONE`. */
  after(row: Row): Row {
    return this.#lists.after(row)
  }

  /** Like `firstBefore`, but an earlier task with its debounce key also counts. */
  blockerOf(row: Row): Row {
    const first = this.firstBefore(row)
    const key = this.#tasks.details[row]?.debounceKey
    if (first !== row || key === undefined) return first
    return this.#tasks.kinds[row]!.queue.debounceKeys.liveOf(key)[0] ?? row
  }

  /** Returns the task that an add with this debounce key could replace, or `NONE`. */
  latestUntried(queue: QueueEntry, debounceKey: string): Row {
    const tasks = this.#tasks
    const isUntried = (row: Row): boolean => !tasks.hasBegun(row) && tasks.details[row]!.errand === undefined
    return queue.debounceKeys.liveOf(debounceKey).findLast(isUntried) ?? NONE
  }

  /** Returns the later task that should replace this task, unless a worker has it, or `NONE`. */
  replacementOf(row: Row): Row {
    const tasks = this.#tasks
    const key = tasks.details[row]?.debounceKey
    if (key === undefined || tasks.hasBegun(row)) return NONE
    // The later task may have got an event since its add. A retried dead letter replaces nothing.
    const isLaterAdd = (each: Row): boolean =>
      tasks.placeOf(each) > tasks.placeOf(row) &&
      !tasks.hasEndedAttempt(each) &&
      tasks.details[each]!.errand === undefined
    return tasks.kinds[row]!.queue.debounceKeys.liveOf(key).find(isLaterAdd) ?? NONE
  }

  /** When the first of these blocks ends. */
  get passAtMs(): number {
    return this.#kept.size === 0 ? Infinity : this.#kept.values().next().value!
  }

  /** Blocks the key until this time, which must not be before that of an earlier call. */
  keep(name: string, untilMs: number): void {
    this.#kept.delete(name)
    this.#kept.set(name, untilMs)
  }

  /** Ends the block of a key of this queue. Returns the first task with that key, or `NONE`. */
  free(name: string, queue: QueueEntry | undefined): Row {
    this.#kept.delete(name)
    if (queue === undefined) return NONE
    if (!name.startsWith('/')) return this.firstOf(queue, name.slice(queue.name.length + 1))
    return queue.debounceKeys.liveOf(name.slice(queue.name.length + 2))[0] ?? NONE
  }

  keptUntilMs(row: Row): number {
    return this.#kept.size === 0
      ? 0
      : Math.max(0, ...this.namesOf(row).map(name => this.#kept.get(name) ?? 0))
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
  join(row: Row): boolean {
    const key = this.#tasks.orderKeys[row]
    if (key === undefined) return true
    this.#lists.push(key, row)
    return key.head === row
  }

  /** Puts live tasks among those with their keys. They must be in the order of their places. */
  joinAmong(rows: readonly Row[]): void {
    const tasks = this.#tasks
    const cursors = new Map<OrderKey, Row>()
    for (const row of rows) {
      const key = tasks.orderKeys[row]
      if (key === undefined) continue
      const isLast = key.tail === NONE || tasks.placeOf(key.tail) < tasks.placeOf(row)
      let next = isLast ? NONE : (cursors.get(key) ?? key.head)
      while (next !== NONE && tasks.placeOf(next) < tasks.placeOf(row)) next = this.#lists.after(next)
      this.#lists.insert(key, row, next)
      if (next !== NONE) cursors.set(key, next)
    }
  }

  /** Returns the task that has become the first, or `NONE`. */
  leave(row: Row): Row {
    const key = this.#tasks.orderKeys[row]
    if (key === undefined) return NONE
    const wasFirst = key.head === row
    this.#lists.remove(key, row)
    return wasFirst ? key.head : NONE
  }

  /** Identifies the task's order key and debounce key among all queues. The name of a queue contains no slash. */
  namesOf(row: Row): string[] {
    const { kinds, orderKeys, details } = this.#tasks
    const [{ name }, debounceKey] = [kinds[row]!.queue, details[row]?.debounceKey]
    const names = orderKeys[row] === undefined ? [] : [`${name}/${orderKeys[row].text}`]
    return debounceKey === undefined ? names : [...names, `/${name}/${debounceKey}`]
  }
}

/** Returns the queue of a result of `namesOf`. */
export function queueOfKey(name: string): string {
  return name.split('/', 2).find(part => part !== '')!
}
