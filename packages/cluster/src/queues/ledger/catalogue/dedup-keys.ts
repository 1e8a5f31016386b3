import { NONE, type Row } from '../structures/columns.ts'

/** What `DedupKeys` needs of the table of tasks. */
interface Tasks {
  readonly details: readonly (
    | { state?: string | undefined; dedupUntilMs?: number | undefined; deadlineAtMs?: number | undefined }
    | undefined
  )[]
  placeOf(row: Row): number
}

/** Maps the dedup keys of a queue to rows. Only dead letters, their retries and late tasks can share a key. */
export class DedupKeys {
  readonly #rows = new Map<string, Row | Set<Row>>()

  keys(): Iterable<string> {
    return this.#rows.keys()
  }

  add(key: string, row: Row): void {
    const others = this.#rows.get(key)
    if (typeof others === 'object') others.add(row)
    else this.#rows.set(key, others === undefined || others === row ? row : new Set([others, row]))
  }

  delete(key: string, row: Row): void {
    const rows = this.#rows.get(key)
    const isLast = typeof rows === 'object' ? rows.delete(row) && rows.size === 0 : rows === row
    if (isLast) this.#rows.delete(key)
  }

  /** Prefers the first live task, and then the first ended task within its `dedupMs`. May be `NONE`. */
  holderOf(tasks: Tasks, key: string, atMs: number): Row {
    const rows = this.#rows.get(key) ?? []
    let [live, ended] = [NONE, NONE]
    const first = (a: Row, b: Row): Row => (a === NONE || tasks.placeOf(b) < tasks.placeOf(a) ? b : a)
    for (const row of typeof rows === 'number' ? [rows] : rows) {
      const { state, dedupUntilMs = 0, deadlineAtMs = Infinity } = tasks.details[row]!
      // The leader may not have ended a late task yet. A new add must not expire with it.
      if (state === undefined) live = atMs < deadlineAtMs ? first(live, row) : live
      else if (atMs < dedupUntilMs) ended = first(ended, row)
      // Drop the entry, or each add would visit all dead letters of its key. A retry restores the entry.
      else this.delete(key, row)
    }
    return live === NONE ? ended : live
  }
}
