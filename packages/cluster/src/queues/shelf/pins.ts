import type { TaskId } from '../../tasks/task-id.ts'
import type { Row } from '../ledger/columns.ts'
import { namePrintsOf } from '../ledger/fingerprints.ts'
import type { TaskTable } from '../ledger/task-table.ts'
import type { Errands } from './deferred-commands.ts'

/** Longer than a request waits for the store. */
const PIN_MS = 10_000

/** Keeps the tasks off shelves that a request, a running attempt or an errand is about to need. */
export class Pins {
  readonly #tasks: TaskTable
  readonly #errands: Errands
  readonly #now: () => number
  /** The earliest time is first. */
  readonly #untilMs = new Map<TaskId, number>()

  constructor(tasks: TaskTable, errands: Errands, now: () => number) {
    this.#tasks = tasks
    this.#errands = errands
    this.#now = now
  }

  add(id: TaskId): void {
    const nowMs = this.#now()
    this.#untilMs.delete(id)
    this.#untilMs.set(id, nowMs + PIN_MS)
    for (const [first, untilMs] of this.#untilMs)
      if (untilMs > nowMs) break
      else this.#untilMs.delete(first)
  }

  has(row: Row, nowMs: number): boolean {
    const { ids, kinds, details } = this.#tasks
    if ((this.#untilMs.get(ids[row]!) ?? 0) > nowMs) return true
    // An errand may need several shelves at once.
    return (
      this.#errands.size > 0 &&
      namePrintsOf(kinds[row]!.queue, details[row] ?? {}).some(print => this.#errands.shelfOfName(print))
    )
  }
}
