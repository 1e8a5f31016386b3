import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'
import { ownIdUntilMsOf } from '../ledger/outcomes/expiry.ts'
import type { NameType } from '../ledger/catalogue/fingerprints.ts'
import type { PeriodChanges } from '../ledger/structures/period-change.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type { TaskFields } from '../ledger/tasks/task-table.ts'

/** A task that has an own id or a dedup key. */
export interface NameHolder {
  readonly id: TaskId
  readonly place: Ticket
  /** When it gives the name up. `Infinity` while the task is live, unless it has a deadline. */
  readonly untilMs: number
}

/** Tells which tasks of a shelf have a name. Returns `undefined` if nobody has read the shelf for that. */
export type KnownNames = (shelf: Shelf, type: NameType, name: string) => readonly NameHolder[] | undefined

export function nameKeyOf(type: NameType, name: string): string {
  return `${type[0]!}${name}`
}

/** The own ids and dedup keys of one shelf. A map of objects would take ten times the memory. */
export class ShelvedNames {
  /** All values of `nameKeyOf`, sorted and joined. */
  readonly #keys: string
  /** Where each key begins, and where the last key ends. */
  readonly #starts: Uint32Array
  /** The three fields of each holder. */
  readonly #holders: Float64Array

  /** The times of the holders are valid while the queue has this object. */
  readonly periodChanges: PeriodChanges | undefined

  constructor(tasks: readonly TaskFields[]) {
    this.periodChanges = tasks[0]?.kind.queue.periodChanges
    const entries: [key: string, id: TaskId, place: Ticket, untilMs: number][] = []
    for (const task of tasks) {
      const { id, ticket, details = {} } = task
      const { state, place = ticket, ownId, dedupKey, dedupUntilMs = 0, deadlineAtMs = Infinity } = details
      const isLive = state === undefined
      if (ownId !== undefined) entries.push([nameKeyOf('ownId', ownId), id, place, ownIdUntilMsOf(task)])
      if (dedupKey !== undefined)
        entries.push([nameKeyOf('dedupKey', dedupKey), id, place, isLive ? deadlineAtMs : dedupUntilMs])
    }
    entries.sort((a, b) => (a[0] < b[0] ? -1 : a[0] > b[0] ? 1 : 0))
    this.#keys = entries.map(entry => entry[0]).join('')
    this.#starts = new Uint32Array(entries.length + 1)
    this.#holders = new Float64Array(3 * entries.length)
    for (const [at, [key, ...holder]] of entries.entries()) {
      this.#starts[at + 1] = this.#starts[at]! + key.length
      this.#holders.set(holder, 3 * at)
    }
  }

  get bytes(): number {
    return this.#keys.length + this.#starts.byteLength + this.#holders.byteLength
  }

  holdersOf(key: string): NameHolder[] {
    const count = this.#starts.length - 1
    let at = 0
    for (let end = count; at < end;) {
      const middle = (at + end) >>> 1
      if (this.#keyAt(middle) < key) at = middle + 1
      else end = middle
    }
    const found: NameHolder[] = []
    for (; at < count && this.#keyAt(at) === key; at++) {
      const [id, place, untilMs] = this.#holders.subarray(3 * at)
      found.push({ id: id as TaskId, place: place as Ticket, untilMs: untilMs! })
    }
    return found
  }

  #keyAt(at: number): string {
    return this.#keys.slice(this.#starts[at], this.#starts[at + 1])
  }
}
