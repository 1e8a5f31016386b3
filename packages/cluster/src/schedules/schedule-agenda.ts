import { TimeQueue } from '../dispatch/time-queue.ts'

/** The heap is rebuilt when it has this many outdated entries more than current ones. */
const SPARE_ENTRIES = 1_000

/** Knows when the scheduler must look at each schedule again, so that the cost of a change does not depend on the other schedules. */
export class ScheduleAgenda {
  /** By name. The heap also has outdated entries. */
  readonly #times = new Map<string, number>()
  #heap = new TimeQueue<string>()

  /** May be the time of an outdated entry. `Infinity` if the agenda is empty. */
  get nextAtMs(): number {
    return this.#heap.nextAtMs
  }

  /** Keeps an earlier time, because a change can arrive while the scheduler looks at the older version. */
  lookAt(name: string, atMs: number): void {
    if (atMs >= (this.#times.get(name) ?? Infinity)) return
    this.#times.set(name, atMs)
    this.#heap.push(atMs, name)
    if (this.#heap.size <= 2 * this.#times.size + SPARE_ENTRIES) return
    this.#heap = new TimeQueue()
    for (const [each, timeMs] of this.#times) this.#heap.push(timeMs, each)
  }

  /** Removes and returns at most `max` names, the earliest first. */
  takeDue(nowMs: number, max: number): string[] {
    const names: string[] = []
    while (names.length < max && this.#heap.nextAtMs <= nowMs) {
      const atMs = this.#heap.nextAtMs
      const name = this.#heap.shift()
      if (this.#times.get(name) === atMs && this.#times.delete(name)) names.push(name)
    }
    return names
  }
}
