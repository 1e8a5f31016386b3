import type { Holder } from '../../dispatch/backlog.ts'
import { isLongLimit } from '../../dispatch/rate-limiter.ts'
import { ABORT_GRACE_MS } from '../../tasks/task-abort.ts'
import type { AttemptLog } from '../../tasks/task-event.ts'
import type { Ticket } from '../../tasks/task-id.ts'
import type { Row } from '../ledger/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { TaskTable } from '../ledger/task-table.ts'
import { Phase, type ReadyTasks } from '../ready/ready-tasks.ts'
import type { CommitLog, PendingCommit } from './commit-log.ts'

/** What the dispatcher knows about the workers. */
export interface WorkerPorts {
  readonly holderOf?: (backlogId: string, ticket: Ticket) => Holder | undefined
  /** See `Dispatcher.isAway`. */
  readonly isAway?: (workerId: string | undefined) => boolean
}

/** Knows which tasks a worker may be running, also from an earlier leader, and gives up such attempts safely. */
export class RunningAttempts {
  /** The zxid of the last commit that gave up an attempt. */
  fencingToken: bigint | undefined
  /** The attempts that follow their journals. `told` counts the ended entries that the worker has got. */
  readonly listeners = new Map<Ticket, { readonly workerId: string; told: number }>()
  /** The latest progress of each running attempt that has reported any. */
  readonly progress = new Map<Ticket, AttemptLog['progress']>()
  readonly #tasks: TaskTable
  readonly #log: CommitLog
  readonly #ready: ReadyTasks
  readonly #now: () => number
  /** The order keys whose `keep` record is not durable yet, with the serial of its commit. */
  readonly #keeping = new Map<string, number>()
  readonly #workers: WorkerPorts
  /** For each kept key, the worker that must hear of the abort, if it is known. */
  readonly #holders = new Map<string, { readonly workerId: string | undefined; readonly wasAway?: boolean }>()
  /** All lower tickets come from earlier leaders. */
  readonly #firstTicket: number
  /** The adopted attempts whose starts are in the log already. */
  readonly loggedStarts = new Set<number>()

  constructor(
    ledger: Ledger,
    log: CommitLog,
    ready: ReadyTasks,
    ports: WorkerPorts & { readonly now: () => number },
  ) {
    this.#tasks = ledger.tasks
    this.#log = log
    this.#ready = ready
    this.#now = ports.now
    this.#workers = ports
    this.#firstTicket = ledger.nextTicket
    for (const name of ledger.keptKeys) this.#keep(name)
  }

  /** Whether a worker has the task, or may have it from an earlier leader. */
  mayRun(row: Row): boolean {
    if (this.#ready.isAssigned(row) || this.#ready.isReserved(row)) return true
    return this.wasOnOffer(row) && this.#now() < this.#ready.reportedAtMs
  }

  /** Whether an earlier leader may have handed out this task, which no worker has reported. */
  wasOnOffer(row: Row): boolean {
    const phase = this.#ready.phaseOf(row)
    // A due task is delayed only by a blocked order key, which an earlier leader may have unblocked.
    const isKept = phase === Phase.delayed && this.#ready.dueAtMsOf(row) <= this.#now()
    const isNext = phase === Phase.ready || phase === Phase.suspect || phase === Phase.roomless
    // The task may wait for the store only because this leader is new.
    const isLoading = this.#tasks.loans.isUnread(row) || this.#ready.shelfWaits.isUndecided(row)
    const isBlocked = phase === Phase.behind && isLoading && this.#ready.order.firstBefore(row) === row
    const isReserved = phase === Phase.behind && this.#ready.isReserved(row)
    return (isNext || isKept || isBlocked || isReserved) && this.isInherited(row)
  }

  /** A held task began at `atMs`. Later leaders must know of that if a rate limit has a long period. */
  begin(row: Row, atMs: number, nowMs: number): void {
    const { ids, kinds, tickets } = this.#tasks
    const { rateLimit, keyRateLimit } = kinds[row]!.queue.settings
    const isLogged = this.loggedStarts.size > 0 && this.loggedStarts.delete(tickets[row]!)
    this.#ready.begin(row, atMs, nowMs, isLogged)
    if (!isLogged && (isLongLimit(rateLimit) || isLongLimit(keyRateLimit)))
      this.#log.write(['start', ids[row]!, this.#ready.keyOf(row) ?? null])
  }

  /** Whether an earlier leader may have begun the task's present attempt. */
  isInherited(row: Row): boolean {
    return this.#tasks.tickets[row]! < this.#firstTicket
  }

  /** Blocks the order key and the debounce key of an aborted attempt for a while, because no worker reports when it has stopped. */
  keepKey(row: Row): void {
    for (const name of this.#ready.order.namesOf(row)) {
      this.#log.write(['keep', name])
      this.#keeping.set(name, this.#log.open.serial)
      const holder = this.#workers.holderOf?.(this.#tasks.kinds[row]!.id, this.#tasks.tickets[row]!)
      if (!this.#holders.has(name)) this.#holders.set(name, { workerId: holder?.workerId })
    }
  }

  /** Logs which order keys have waited for long enough. The wait begins again while the worker cannot hear of the abort. */
  passKeys(nowMs: number): void {
    for (const name of this.#ready.order.pass(nowMs)) {
      const { workerId, wasAway } = this.#holders.get(name) ?? {}
      const isAway = this.#workers.isAway?.(workerId) === true
      if (isAway || wasAway === true) {
        this.#holders.set(name, { workerId, wasAway: isAway })
        this.#keep(name)
        continue
      }
      this.#holders.delete(name)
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
    if (this.#ready.phaseOf(row) === Phase.held) this.begin(row, this.#now(), this.#now())
    const { released } = this.#log.open
    const kind = this.#tasks.kinds[row]!
    const ticket = this.#tasks.tickets[row]!
    let attempts = released.get(kind)
    if (attempts === undefined) released.set(kind, (attempts = { tickets: [], workerIds: [] }))
    attempts.tickets.push(ticket)
    attempts.workerIds.push(workerId)
    if (this.listeners.size > 0) this.listeners.delete(ticket)
    if (this.progress.size > 0) this.progress.delete(ticket)
  }

  /** The block counts from the abort: when the commit is durable, or when the worker links to this leader. */
  #keep(name: string): void {
    this.#ready.order.keep(name, Math.max(this.#now(), this.#ready.reportedAtMs) + 2 * ABORT_GRACE_MS)
  }
}
