import type { TaskId } from '../../base/tasks/task-id.ts'
import type { Row } from '../ledger/structures/columns.ts'
import { nameFingerprintsOf } from '../ledger/catalogue/fingerprints.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import type { DeferredCommands } from './deferred-commands.ts'

/** Longer than a request waits for the store. */
const PIN_MS = 10_000

/** Keeps the tasks off shelves that a request, a running attempt or a deferred command is about to need. */
export class Pins {
  readonly #tasks: TaskTable
  readonly #deferred: DeferredCommands
  readonly #now: () => number
  /** The earliest time is first. */
  readonly #untilMs = new Map<TaskId, number>()

  constructor(tasks: TaskTable, deferred: DeferredCommands, now: () => number) {
    this.#tasks = tasks
    this.#deferred = deferred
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
    // A deferred command may need several shelves. The first must not leave again before the last is back.
    return (
      this.#deferred.size > 0 &&
      nameFingerprintsOf(kinds[row]!.queue, details[row] ?? {}).some(fingerprint =>
        this.#deferred.shelfOfName(fingerprint),
      )
    )
  }
}
