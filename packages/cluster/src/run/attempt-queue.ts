import { areAlike, type Attempt } from './run-events.ts'

/**
 * The attempts of one lane that wait for a slot. A higher priority comes first. Within a priority, queues take turns, and each
 * keeps its order. All jobs share one turn, because the leader has ordered them.
 */
export class AttemptQueue {
  /** The attempts of each queue, by priority and then in order. No list is empty, and the first has the next turn. */
  readonly #lists = new Map<string | undefined, Attempt[]>()
  #length = 0

  get length(): number {
    return this.#length
  }

  /** Adds attempts that are alike behind all attempts of their queue with the same or a higher priority. */
  add(attempts: readonly Attempt[]): void {
    if (attempts.length === 0) return
    const { queue, priority } = attempts[0]!.spec
    const list = this.#lists.get(queue) ?? []
    let place = list.length
    while (place > 0 && list[place - 1]!.spec.priority < priority) place--
    const later = list.splice(place)
    for (const attempt of attempts) list.push(attempt)
    for (const attempt of later) list.push(attempt)
    this.#lists.set(queue, list)
    this.#length += attempts.length
  }

  /** Puts attempts that a thread has not finished back before the others of their priority. */
  putBack(attempts: readonly Attempt[]): void {
    for (const queue of new Set(attempts.map(({ spec }) => spec.queue))) {
      const own = attempts.filter(({ spec }) => spec.queue === queue)
      this.#lists.set(
        queue,
        own.concat(this.#lists.get(queue) ?? []).sort((a, b) => b.spec.priority - a.spec.priority),
      )
    }
    this.#length += attempts.length
  }

  /** Removes and returns up to `max` attempts that are alike. It leaves a share for each other queue that waits. */
  take(max: number): Attempt[] {
    let list: Attempt[] | undefined
    for (const each of this.#lists.values())
      if (list === undefined || each[0]!.spec.priority > list[0]!.spec.priority) list = each
    if (list === undefined) return []
    const { spec } = list[0]!
    let count = 0
    const share = Math.ceil(max / this.#lists.size)
    while (count < share && count < list.length && areAlike(list[count]!.spec, spec)) count++
    this.#lists.delete(spec.queue)
    if (count < list.length) this.#lists.set(spec.queue, list)
    this.#length -= count
    return list.splice(0, count)
  }

  /** Removes and returns the matching attempts. */
  remove(matches: (attempt: Attempt) => boolean = () => true): Attempt[] {
    const removed: Attempt[] = []
    for (const [queue, list] of this.#lists) {
      const kept: Attempt[] = []
      for (const attempt of list) (matches(attempt) ? removed : kept).push(attempt)
      if (kept.length === 0) this.#lists.delete(queue)
      else this.#lists.set(queue, kept)
    }
    this.#length -= removed.length
    return removed
  }
}
