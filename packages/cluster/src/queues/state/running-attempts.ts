import { ABORT_GRACE_MS } from '../../tasks/task-abort.ts'
import type { Ticket } from '../../tasks/task-id.ts'
import type { Row } from '../ledger/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/task-table.ts'
import { Phase, type ReadyTasks } from '../ready/ready-tasks.ts'
import type { CommitLog, PendingCommit } from './commit-log.ts'

/** Knows which tasks a worker may be running, also from an earlier leader, and gives up such attempts safely. */
export class RunningAttempts {
  /** The zxid of the last commit that gave up an attempt. */
  fencingToken: bigint | undefined
  /** The attempts that follow their journals. `told` counts the ended entries that the worker has got. */
  readonly listeners = new Map<Ticket, { readonly workerId: string; told: number }>()
  readonly #tasks: TaskTable
  readonly #log: CommitLog
  readonly #ready: ReadyTasks
  readonly #now: () => number
  /** The order keys whose `keep` record is not durable yet, with the serial of its commit. */
  readonly #keeping = new Map<string, number>()
  /** All lower tickets come from earlier leaders. */
  readonly #firstTicket: number

  constructor(ledger: Ledger, log: CommitLog, ready: ReadyTasks, now: () => number) {
    this.#tasks = ledger.tasks
    this.#log = log
    this.#ready = ready
    this.#now = now
    this.#firstTicket = ledger.nextTicket
    for (const name of ledger.keptKeys) this.#keep(name)
  }

  /** Whether a worker has the task, or may have it from an earlier leader. */
  mayRun(row: Row): boolean {
    const phase = this.#ready.phaseOf(row)
    // A due task is delayed only by a blocked order key, which an earlier leader may have unblocked.
    const isKept = phase === Phase.delayed && this.#ready.dueAtMsOf(row) <= this.#now()
    const isNext = phase === Phase.ready || phase === Phase.suspect || phase === Phase.roomless
    // The task may wait for the store only because this leader is new.
    const isLoading = this.#tasks.loans.isUnread(row) || this.#ready.shelfWaits.isUndecided(row)
    const isBlocked = phase === Phase.behind && isLoading && this.#ready.order.firstBefore(row) === row
    if (!isNext && !isKept && !isBlocked) return this.#ready.isAssigned(row)
    return this.isInherited(row) && this.#now() < this.#ready.reportedAtMs
  }

  /** Whether an earlier leader may have begun the task's present attempt. */
  isInherited(row: Row): boolean {
    return this.#tasks.tickets[row]! < this.#firstTicket
  }

  /** Blocks the order key of an aborted attempt for a while, because no worker reports when it has stopped. */
  keepKey(row: Row): void {
    const name = this.#ready.order.nameOf(row)
    if (name === undefined) return
    this.#log.write(['keep', name])
    this.#keeping.set(name, this.#log.open.serial)
  }

  /** Logs which order keys have waited for long enough. */
  passKeys(nowMs: number): void {
    for (const name of this.#ready.order.pass(nowMs)) {
      this.#log.beginGroup()
      if (!this.#keeping.has(name)) this.#log.write(['pass', name])
    }
  }

  onCommitted({ serial }: PendingCommit, zxid: bigint | undefined): void {
    this.fencingToken = zxid ?? this.fencingToken
    if (this.#keeping.size === 0) return
    for (const [name, own] of this.#keeping)
      if (own === serial && this.#keeping.delete(name)) this.#keep(name)
  }

  /**
   * Call this before the record that ends an attempt. When that record is durable, workers drop the attempt.
   * `workerId` has reported the end, and is empty if the leader has decided it.
   */
  release(row: Row, workerId: string): void {
    if (!this.#ready.isAssigned(row) && workerId === '') return
    // A held task may still begin before its worker hears of this, so it counts towards the rate limits.
    if (this.#ready.phaseOf(row) === Phase.held) this.#ready.begin(row, this.#now(), this.#now())
    const { released } = this.#log.open
    const kind = this.#tasks.kinds[row]!
    const ticket = this.#tasks.tickets[row]!
    let attempts = released.get(kind)
    if (attempts === undefined) released.set(kind, (attempts = { tickets: [], workerIds: [] }))
    attempts.tickets.push(ticket)
    attempts.workerIds.push(workerId)
    if (this.listeners.size > 0) this.listeners.delete(ticket)
  }

  /** The block counts from the abort: when the commit is durable, or when the worker links to this leader. */
  #keep(name: string): void {
    this.#ready.order.keep(name, Math.max(this.#now(), this.#ready.reportedAtMs) + 2 * ABORT_GRACE_MS)
  }
}
