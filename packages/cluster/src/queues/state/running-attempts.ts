import type { Holder } from '../../dispatch/backlog.ts'
import type { AbortedAttempt } from '../../dispatch/ownership/holdings.ts'
import type { AbortProof } from '../../dispatch/ownership/open-aborts.ts'
import { isLongLimit } from '../../dispatch/rate-limiter.ts'
import { nodeIdOf } from '../../base/link/messages.ts'
import { isAtMostOnce, mayRunAgain } from '../../base/tasks/retry-rules.ts'
import { ABORT_GRACE_MS } from '../../base/tasks/task-abort.ts'
import type { AttemptLog } from '../../base/tasks/task-event.ts'
import type { Ticket } from '../../base/tasks/task-id.ts'
import { tenureOf, type Tenure } from '../../base/tasks/tenure.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { KeptAttempt } from '../ledger/records.ts'
import type { TaskTable } from '../ledger/tasks/task-table.ts'
import { queueOfKey } from '../ready/order-keys.ts'
import { Phase, type ReadyTasks } from '../ready/ready-tasks.ts'
import type { CommitLog, PendingCommit } from './commit-log.ts'

/** How often the queues ask whether the dispatcher knows more about the workers. */
const ASK_MS = 250

/** What the dispatcher knows about the workers. */
export interface WorkerPorts {
  readonly holderOf?: (backlogId: string, ticket: Ticket) => Holder | undefined
  /** The dispatcher will set `areWorkersFound`. */
  readonly awaitsRegistry?: boolean
  /** Calls `then` when the attempt has stopped: see `OpenAborts`. Default: at once. */
  readonly whenStopped?: (attempt: AbortedAttempt, then: (proof: AbortProof) => void) => void
}

/** Knows which tasks a worker may be running, also from an earlier leader, and gives up such attempts safely. */
export class RunningAttempts {
  /** Whether the reservations cover all workers of earlier leaders. */
  areWorkersFound: boolean
  /** The kinds of which an absent worker may have unrecorded tasks. */
  absentKinds: ReadonlySet<KindEntry> = new Set()
  /** How many attempts under a concurrency limit this leader has aborted. */
  limitedAborts = 0
  /** How many of those may still run. An abort counts even before it is durable. */
  openLimitedAborts = 0
  /** The zxid of the last commit that gave up an attempt. */
  fencingToken: bigint | undefined
  /** The attempts that follow their journals. `told` counts the ended entries that the worker has got. */
  readonly listeners = new Map<Ticket, { readonly workerId: string; told: number }>()
  /** The latest progress of each running attempt that has reported any. */
  readonly progress = new Map<Ticket, AttemptLog['progress']>()
  readonly #tasks: TaskTable
  readonly #queues: Ledger['catalogue']['queues']
  readonly #log: CommitLog
  readonly #ready: ReadyTasks
  readonly #now: () => number
  /** The order keys whose `keep` record is not durable yet, with the serial of its commit. */
  readonly #keeping = new Map<string, number>()
  readonly #workers: WorkerPorts
  /** For each kept key, how many of its aborted attempts may still run. `isLate`: the key's first wait has passed. */
  readonly #unstopped = new Map<string, { count: number; isLate: boolean }>()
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
    this.#queues = ledger.catalogue.queues
    this.#log = log
    this.#ready = ready
    this.#now = ports.now
    this.#workers = ports
    this.#firstTicket = ledger.nextTicket
    this.areWorkersFound = ports.awaitsRegistry !== true
    for (const [name, kept] of ledger.keptKeys) this.#inherit(name, kept)
  }

  /** When the tasks that workers may have from earlier leaders are reported or reserved. */
  get foundAtMs(): number {
    return this.areWorkersFound ? this.#ready.reportedAtMs : this.knownAtMs
  }

  /** When to ask `mayRun` again. */
  get knownAtMs(): number {
    const [nowMs, { reportedAtMs }] = [this.#now(), this.#ready]
    return nowMs < reportedAtMs ? reportedAtMs : nowMs + ASK_MS
  }

  tenureOf(row: Row): Tenure {
    const tasks = this.#tasks
    const [options, details] = [tasks.optionsOf(row), tasks.details[row]]
    const { concurrency, keyConcurrency, leaseMs } = tasks.kinds[row]!.queue.settings
    return tenureOf({
      isSerial: tasks.isSerial(row),
      isLimited: (concurrency ?? keyConcurrency) !== undefined,
      hasOwnLease: leaseMs !== undefined,
      isLast: !mayRunAgain(options, details),
      mayRestart: !isAtMostOnce(options, { maxLosses: details?.maxLosses }),
      expiresInMs: tasks.deadlineOf(row) - this.#now(),
    })
  }

  /** Whether a worker may yet report a result, although the task may not be reserved for that worker. */
  mayReport(row: Row): boolean {
    if (this.mayRun(row)) return true
    return this.absentKinds.has(this.#tasks.kinds[row]!) && this.mayBeUnrecorded(row)
  }

  /** Like `wasOnOffer`, except for at-most-once tasks. The log names the worker of each such task. */
  mayBeUnrecorded(row: Row): boolean {
    return this.wasOnOffer(row) && !isAtMostOnce(this.#tasks.optionsOf(row), this.#tasks.details[row])
  }

  /** Whether a worker has the task, or may have it from an earlier leader. */
  mayRun(row: Row): boolean {
    if (this.#ready.isAssigned(row) || this.#ready.isReserved(row)) return true
    if (!this.wasOnOffer(row)) return false
    if (this.#now() < this.#ready.reportedAtMs || !this.areWorkersFound) return true
    return this.#ready.reservedQueues.has(this.#tasks.kinds[row]!.queue)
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

  /** The leader ends a task that may run. Its attempt keeps its keys and its share of the limits until it has stopped. */
  abort(row: Row): void {
    const [{ id: backlogId, queue }, index] = [this.#tasks.kinds[row]!, this.#tasks.tickets[row] as Ticket]
    const names = this.#ready.order.namesOf(row)
    const ends = [this.#ready.occupy(row), ...names.map(name => this.#awaitStop(name))]
    const stop = (proof: AbortProof): void => ends.forEach(end => end(proof))
    const isLimited = (queue.settings.concurrency ?? queue.settings.keyConcurrency) !== undefined
    if (names.length === 0 && !isLimited)
      return void this.#log.open.effects.push({ type: 'durable', resolve: () => stop('told') })
    const workerId = this.#workers.holderOf?.(backlogId, index)?.workerId
    const holder =
      workerId === undefined ? undefined : { workerId, backlogId, index, tenure: this.tenureOf(row) }
    const kept = holder && { nodeId: nodeIdOf(holder.workerId), tenure: holder.tenure }
    for (const name of names) {
      this.#log.write(kept === undefined ? ['keep', name] : ['keep', name, kept])
      this.#keeping.set(name, this.#log.open.serial)
    }
    if (isLimited) {
      this.limitedAborts++
      this.openLimitedAborts++
      ends.push(() => void this.openLimitedAborts--)
    }
    // An attempt without a known worker needs no record. It ends with its lease, for which a new leader reserves the queue.
    if (isLimited && kept !== undefined) {
      const name = `#${index}`
      this.#log.write([
        'pass',
        name,
        [],
        { ...kept, share: { queue: queue.name, key: this.#ready.keyOf(row) } },
      ])
      ends.push(() => this.#pass(name))
    }
    const attempt: AbortedAttempt = { queue: queue.name, ...(holder && { holder }) }
    this.#log.open.effects.push({ type: 'durable', resolve: () => this.#whenStopped(attempt, stop) })
  }

  /** Logs which order keys have waited for long enough. The wait begins again while the worker has not heard of the abort. */
  passKeys(nowMs: number): void {
    for (const name of this.#ready.order.pass(nowMs)) {
      const unstopped = this.#unstopped.get(name)
      if (unstopped !== undefined) {
        unstopped.isLate = true
        this.#keep(name)
        continue
      }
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

  /** Waits again for an attempt that an earlier leader has aborted. */
  #inherit(name: string, kept: KeptAttempt | undefined): void {
    const share = kept?.share
    const attempt = { queue: share?.queue ?? queueOfKey(name), isInherited: true, kept } as const
    if (share === undefined) {
      this.#keep(name)
      return this.#whenStopped(attempt, this.#awaitStop(name))
    }
    const queue = this.#queues.get(share.queue)
    const free = queue && this.#ready.turns.occupyShare(queue, share.key)
    this.#whenStopped(attempt, () => {
      free?.()
      this.#pass(name)
    })
  }

  #whenStopped(attempt: AbortedAttempt, then: (proof: AbortProof) => void): void {
    if (this.#workers.whenStopped === undefined) then('told')
    else this.#workers.whenStopped(attempt, then)
  }

  /** Returns the function to call when the attempt has stopped. */
  #awaitStop(name: string): (proof: AbortProof) => void {
    const unstopped = this.#unstopped.get(name) ?? { count: 0, isLate: false }
    this.#unstopped.set(name, unstopped)
    unstopped.count++
    return proof => {
      if (--unstopped.count > 0) return
      this.#unstopped.delete(name)
      if (!unstopped.isLate) return
      if (proof === 'lapsed' && !this.#keeping.has(name)) this.#passNow(name)
      else this.#keep(name)
    }
  }

  #pass(name: string): void {
    this.#log.beginGroup()
    this.#log.write(['pass', name])
  }

  #passNow(name: string): void {
    const ready = this.#ready
    const first = ready.order.free(name, this.#queues.get(queueOfKey(name)))
    this.#pass(name)
    if (first !== NONE && ready.phaseOf(first) === Phase.delayed) ready.place(first, this.#now())
  }

  /** The block counts from the abort: when the commit is durable, or when the worker links to this leader. */
  #keep(name: string): void {
    this.#ready.order.keep(name, Math.max(this.#now(), this.#ready.reportedAtMs) + 2 * ABORT_GRACE_MS)
  }
}
