import type { HeldBacklogs } from '../../../base/link/messages.ts'
import type { AttemptSpec } from '../../../run/run-events.ts'
import { processMs } from '../../../run/permit/thread-permit.ts'
import { ROW_CELLS } from './shared-state.ts'
import type { ToWatchdog } from './watchdog-messages.ts'

const FIRST_ROWS = 256
/** A backlog without tasks keeps its number, because each new number costs a message. */
const MAX_IDLE_BACKLOGS = 1_000

interface Backlog {
  readonly number: number
  readonly submittedAtMs: number | undefined
  /** The position of each task's row, by its index. */
  readonly rows: Map<number, number>
}

/** Keeps a row in shared memory for each attempt from its start until the leader releases it. */
export class BegunAttempts {
  readonly #tell: (message: ToWatchdog) => void
  /** By the name of the pool, and the id of the backlog. */
  readonly #pools = new Map<string, Map<string, Backlog>>()
  readonly #free: number[] = []
  #rows: Float64Array = new Float64Array()
  #lastNumber = 0

  constructor(tell: (message: ToWatchdog) => void) {
    this.#tell = tell
  }

  add(pool: string, spec: AttemptSpec, index: number, attempt: number): void {
    const { number, rows } = this.#backlogOf(pool, spec)
    const at = rows.get(index) ?? this.#free.pop() ?? this.#grow()
    rows.set(index, at)
    this.#rows[at] = number
    this.#rows[at + 1] = index
    this.#rows[at + 2] = attempt
    this.#rows[at + 3] = processMs()
  }

  /** Without `indexes`, it removes all tasks of the backlog. */
  remove(pool: string, jobId: string, indexes?: Iterable<number>): void {
    const backlogs = this.#pools.get(pool)
    const backlog = backlogs?.get(jobId)
    if (backlog === undefined) return
    for (const index of indexes ?? backlog.rows.keys()) {
      const at = backlog.rows.get(index)
      if (at === undefined) continue
      backlog.rows.delete(index)
      this.#rows[at] = 0
      this.#free.push(at)
    }
    if (backlog.rows.size > 0 || (indexes !== undefined && backlogs!.size <= MAX_IDLE_BACKLOGS)) return
    backlogs!.delete(jobId)
    this.#tell({ type: 'backlog', number: backlog.number })
  }

  /** A worker also drops tasks without a word of the leader. Its next introduction shows that. */
  keepOnly(pool: string, held: HeldBacklogs): void {
    for (const [jobId, { rows }] of this.#pools.get(pool) ?? []) {
      const kept = new Map(held.find(each => each.jobId === jobId)?.items)
      this.remove(
        pool,
        jobId,
        kept.size === 0 ? undefined : [...rows.keys()].filter(index => !kept.has(index)),
      )
    }
  }

  #backlogOf(pool: string, { ownerId: jobId, submittedAtMs }: AttemptSpec): Backlog {
    const backlogs = this.#pools.get(pool) ?? this.#pools.set(pool, new Map()).get(pool)!
    const known = backlogs.get(jobId)
    if (known !== undefined && known.submittedAtMs === submittedAtMs) return known
    this.remove(pool, jobId)
    const backlog = { number: ++this.#lastNumber, submittedAtMs, rows: new Map<number, number>() }
    backlogs.set(jobId, backlog)
    this.#tell({ type: 'backlog', number: backlog.number, backlog: { pool, jobId, submittedAtMs } })
    return backlog
  }

  /** Returns a free row. */
  #grow(): number {
    const old = this.#rows
    const cells = Math.max(2 * old.length, FIRST_ROWS * ROW_CELLS)
    this.#rows = new Float64Array(new SharedArrayBuffer(cells * Float64Array.BYTES_PER_ELEMENT))
    this.#rows.set(old)
    for (let at = cells - ROW_CELLS; at > old.length; at -= ROW_CELLS) this.#free.push(at)
    this.#tell({ type: 'notes', notes: { rows: this.#rows } })
    return old.length
  }
}
