import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { OutcomeStatus } from '../../model/messages.ts'
import { FIRST_ROW, grown, NONE, type Column, type Row } from '../structures/columns.ts'
import type { Outcome } from './outcome.ts'
import { RowIndex } from '../structures/row-index.ts'

const FIRST_CAPACITY = 256
/** The numbers of a row: the attempts, three times, and the run time or -1. */
const NUMBERS = 5
/** The approximate overhead in a page of one outcome, and of one entry of its journal. */
const LINE_BYTES = 24
const ENTRY_LINE_BYTES = 160

/**
 * The outcomes since the last fold, as columns. Objects would live just long enough to reach the old
 * generation of the heap, which then grows by hundreds of megabytes.
 */
export class RecentOutcomes {
  size = 0
  #ids = new Float64Array(FIRST_CAPACITY) as Column<TaskId>
  #numbers: Float64Array = new Float64Array(NUMBERS * FIRST_CAPACITY)
  readonly #names: Outcome['name'][] = []
  readonly #statuses: OutcomeStatus[] = []
  readonly #values: string[] = []
  readonly #flows = new Map<number, Outcome['flow']>()
  readonly #rows = new RowIndex(this.#ids)

  add({
    id,
    name,
    status,
    value,
    attempts,
    addedAtMs,
    endedAtMs,
    expiresAtMs,
    runMs = -1,
    flow,
  }: Outcome): void {
    const row = this.size++ as Row
    if (row === this.#ids.length) {
      this.#rows.keys = this.#ids = grown(this.#ids, 2 * row)
      this.#numbers = grown(this.#numbers, NUMBERS * 2 * row)
    }
    this.#ids[row] = id
    this.#rows.add(row)
    this.#names[row] = name
    this.#statuses[row] = status
    this.#values[row] = value
    this.#numbers[NUMBERS * row] = attempts
    this.#numbers[NUMBERS * row + 1] = addedAtMs
    this.#numbers[NUMBERS * row + 2] = endedAtMs
    this.#numbers[NUMBERS * row + 3] = expiresAtMs
    this.#numbers[NUMBERS * row + 4] = runMs
    if (flow !== undefined) this.#flows.set(row, flow)
  }

  get(id: TaskId): Outcome | undefined {
    const row = this.#rows.find(id)
    return row === NONE ? undefined : this.#at(row)
  }

  /** Returns whether the outcome is here. */
  setExpiry(id: TaskId, expiresAtMs: number): boolean {
    const row = this.#rows.find(id)
    if (row !== NONE) this.#numbers[NUMBERS * row + 3] = expiresAtMs
    return row !== NONE
  }

  /** The oldest first. */
  *values(): Generator<Outcome> {
    for (let row = FIRST_ROW; row < this.size; row++) yield this.#at(row)
  }

  /** Estimates how many bytes the outcomes of each queue take in a page. */
  sizesByQueue(): Map<string, number> {
    const sizes = new Map<string, number>()
    for (let row = 0; row < this.size; row++) {
      const { queue } = this.#names[row]!
      const flow = this.#flows.size === 0 ? undefined : this.#flows.get(row)
      let bytes = LINE_BYTES + this.#values[row]!.length
      for (const { end } of flow?.journal ?? []) bytes += ENTRY_LINE_BYTES + (end?.value.length ?? 0)
      if (flow?.history !== undefined)
        bytes += JSON.stringify(flow.history).length + (flow.input?.length ?? 0)
      sizes.set(queue, (sizes.get(queue) ?? 0) + bytes)
    }
    return sizes
  }

  clear(): void {
    this.#values.fill('', 0, this.size)
    this.#flows.clear()
    this.#rows.clear()
    this.size = 0
  }

  #at(row: Row): Outcome {
    const runMs = this.#numbers[NUMBERS * row + 4]!
    return {
      id: this.#ids[row]!,
      name: this.#names[row]!,
      status: this.#statuses[row]!,
      value: this.#values[row]!,
      attempts: this.#numbers[NUMBERS * row]!,
      addedAtMs: this.#numbers[NUMBERS * row + 1]!,
      endedAtMs: this.#numbers[NUMBERS * row + 2]!,
      expiresAtMs: this.#numbers[NUMBERS * row + 3]!,
      runMs: runMs < 0 ? undefined : runMs,
      flow: this.#flows.get(row),
    }
  }
}
