import type {
  AttemptOptions,
  Backlog,
  BacklogSpec,
  BacklogState,
  Item,
  Placement,
  Reporter,
  Sibling,
  Supply,
} from '../../dispatch/backlog.ts'
import { EvenPlacement, MIN_QUEUE_SHARE_MS } from '../../dispatch/assignment/even-placement.ts'
import { assert } from '@conclave/core'
import { splitCauses } from '../../base/tasks/failure-causes.ts'
import { isInterrupted, type AttemptResult } from '../../base/tasks/outcome.ts'
import { hasOneAttempt, isAtMostOnce, workerLostError, type Loss } from '../../base/tasks/retry-rules.ts'
import { postponementOf } from '../../base/tasks/retry-later.ts'
import type { StepRequests } from '../../base/tasks/step-request.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import type { Ticket } from '../../base/tasks/task-id.ts'
import type { Tenure } from '../../base/tasks/tenure.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { FIRST_ROW, NONE, type Row } from '../ledger/structures/columns.ts'
import { EXPIRED } from '../model/expired.ts'
import { Phase, type Track } from '../ready/ready-tasks.ts'
import { effectivePriority } from '../ready/turns.ts'
import { noteAttempt, type AttemptReport } from '../rules/tasks/attempt-notes.ts'
import { replaceIfOutdated } from '../rules/tasks/debouncing.ts'
import { Durations } from '../admin/durations.ts'
import { endTask, failTask, isAwaited } from '../rules/tasks/endings.ts'
import { postponeTask } from '../rules/tasks/postponing.ts'
import type { QueueState } from '../state/queue-state.ts'
import { parkTask } from '../rules/flows/steps.ts'
import { KindSibling } from './kind-sibling.ts'

/** The assumed run time until the first results arrive. Until then, no worker fetches tasks ahead. */
const FIRST_RUN_MS = 125
/** Weight of a new result in the average. */
const AVERAGE_WEIGHT = 0.1
/** How many tasks one step of the dispatcher may fail. */
const MAX_REFUSED = 1_000
/** The time that a lost task needs to start on another worker. That takes a commit and a message. */
const RESTART_MS = 1_000

/** While the nodes get a renamed file one by one, the name of its task is ambiguous. Flows wait this long for the last node. */
const ROLLOUT_MS = 3_600_000
const ROLLOUT_CHECK_MS = 2_000

/** The tasks of one kind, as the dispatcher sees them. The index of a task is its ticket. */
export class KindBacklog implements Backlog {
  spec: BacklogSpec
  readonly placement: Placement = new EvenPlacement(MIN_QUEUE_SHARE_MS)
  readonly waitMs = new Durations()
  readonly runMs = new Durations()
  averageRunMs = FIRST_RUN_MS
  /** When the latest attempt ended. */
  endedAtMs = -Infinity
  averageResultChars = 0
  readonly #state: QueueState
  readonly #track: Track
  readonly #sibling: Sibling
  /** Since when no task could start, because the name is ambiguous. */
  #refusedAtMs: number | undefined

  constructor(state: QueueState, entry: KindEntry, track: Track) {
    const { queue, task, needs = [] } = entry.kind
    this.spec = {
      id: entry.id,
      logFields: { queue, task },
      queue,
      task,
      needs,
      hasOneAttempt: hasOneAttempt(entry.kind),
      order: undefined,
    }
    this.#state = state
    this.#track = track
    this.#sibling = new KindSibling(state, track.kindQueue)
  }

  get isPaced(): boolean {
    const { rateLimit, keyRateLimit } = this.#track.kindQueue.kind.queue.settings
    return (rateLimit ?? keyRateLimit) !== undefined
  }

  get isLimited(): boolean {
    const { concurrency, keyConcurrency } = this.#track.kindQueue.kind.queue.settings
    return (concurrency ?? keyConcurrency) !== undefined
  }

  get state(): BacklogState {
    return this.#track.kindQueue.kind.queue.settings.isPaused ? 'paused' : 'open'
  }

  get priority(): number {
    const { kindQueue } = this.#track
    if (!kindQueue.isMixed) return effectivePriority(kindQueue, kindQueue.priority)
    return this.#state.ready.turns.firstKeyQueue(kindQueue, this.#state.ports.now())?.priority ?? 0
  }

  get turn(): number {
    return this.#state.ready.turns.turnOf(this.#track.kindQueue, this.#state.ports.now())
  }

  get sibling(): Sibling | undefined {
    return this.#state.ready.turns.hasSiblings(this.#track.kindQueue) ? this.#sibling : undefined
  }

  get sharesLimits(): boolean {
    return this.#state.ready.turns.sharesLimits(this.#track.kindQueue)
  }

  /** Whether other kinds have yet to hear of free capacity. Otherwise the kind that freed it would always win. */
  get awaitsRivals(): boolean {
    return (
      this.sibling === undefined &&
      this.sharesLimits &&
      this.#state.ready.turns.changed.has(this.#track.kindQueue)
    )
  }

  get fencingToken(): bigint | undefined {
    return this.#state.running.fencingToken
  }

  get suspect(): Supply['suspect'] {
    if (this.#track.suspects.size === 0 || this.#room() === 0) return undefined
    const { ready, tasks, ports } = this.#state
    for (const row of this.#track.suspects)
      if (!this.#isLate(row) && ready.turns.canStart(this.#track.kindQueue, ready.keyOf(row), ports.now()))
        return { index: tasks.tickets[row]!, doubts: tasks.details[row]!.doubts! }
    return undefined
  }

  readyCount(): number {
    const count = this.#track.kindQueue.ready + (this.suspect === undefined ? 0 : 1)
    return count === 0 ? 0 : Math.min(count, this.#room())
  }

  next(): number | undefined {
    const { ready, tasks, flows, ports } = this.#state
    for (;;) {
      const row = ready.turns.next(this.#track.kindQueue, ports.now())
      if (row === NONE) return undefined
      if (this.#isLate(row)) ready.delay(row, Infinity)
      else if (!replaceIfOutdated(this.#state, row) && flows.admits(row)) return tasks.tickets[row]
    }
  }

  optionsOf(ticket: Ticket): AttemptOptions {
    const { kindQueue } = this.#track
    const { tasks } = this.#state
    const row = kindQueue.isMixed ? tasks.rowOfTicket(ticket) : NONE
    return row === NONE ? kindQueue.kind.kind : tasks.optionsOf(row)
  }

  tenureOf([ticket]: Item): Tenure {
    const row = this.#rowOf(ticket)
    return row === NONE ? 'link' : this.#state.running.tenureOf(row)
  }

  canRestartInTime(ticket: number): boolean {
    const { tasks, ports } = this.#state
    const isHeldUp = this.state === 'paused' || (this.isPaced && this.#room() === 0)
    return !isHeldUp && tasks.deadlineOf(this.#rowOf(ticket)) > ports.now() + RESTART_MS
  }

  get hasAtMostOnce(): boolean {
    return this.#track.atMostOnce > 0
  }

  get hasDeadlines(): boolean {
    return this.#track.kindQueue.kind.deadlines > 0
  }

  isAtMostOnce(ticket: number): boolean {
    const { tasks } = this.#state
    const row = this.#rowOf(ticket)
    return row !== NONE && isAtMostOnce(tasks.optionsOf(row), tasks.details[row])
  }

  isAwaited(ticket: Ticket): boolean {
    return isAwaited(this.#state, this.#state.tasks.rowOfTicket(ticket))
  }

  start(ticket: Ticket): number {
    const { ready, tasks } = this.#state
    const row = tasks.rowOfTicket(ticket)
    this.#refusedAtMs = undefined
    ready.assign(row)
    return (tasks.details[row]?.attempts ?? 0) + 1
  }

  begin(ticket: number, agoMs: number): void {
    this.#begin(this.#rowOf(ticket), agoMs)
    if (this.isPaced) this.#state.ports.onChange()
  }

  startsOf(items: readonly Item[]): [ticket: number, atMs: number][] {
    const { ready } = this.#state
    return items.flatMap(([ticket]): [number, number][] => {
      const row = this.#rowOf(ticket)
      const hasBegun = row !== NONE && ready.phaseOf(row) === Phase.running
      return hasBegun ? [[ticket, Math.floor(ready.startedAtMsOf(row))]] : []
    })
  }

  restoreStart(ticket: number, atMs: number): void {
    this.begin(ticket, Math.max(0, this.#state.ports.now() - atMs))
  }

  /** The machine owns all timers. Wake it, because a rate limit may just have set a timer. */
  advance(): number {
    this.#state.ports.onChange()
    return Infinity
  }

  isUnknown([ticket]: Item): boolean {
    const row = this.#rowOf(ticket)
    return row !== NONE && !this.isAssigned(ticket)
  }

  isAssigned(ticket: number): boolean {
    const row = this.#rowOf(ticket)
    return row !== NONE && this.#state.ready.isAssigned(row)
  }

  adopt([ticket]: Item): boolean {
    const { ready, tasks, running } = this.#state
    const row = this.#rowOf(ticket)
    if (row === NONE) return false
    if (ready.isAssigned(row)) return true
    if (tasks.details[row]?.startedTicket === ticket) running.loggedStarts.add(ticket)
    ready.assign(row)
    return true
  }

  settle(
    { index: ticket, end, runMs, json, log }: AttemptResult,
    { workerId, codeVersion, isInFlight }: Reporter,
  ): 'keep' | 'release' {
    const state = this.#state
    const row = this.#rowOf(ticket)
    if (row === NONE) return 'release'
    if (end === 'returned') {
      if (isInFlight(ticket) || !state.ready.isAssigned(row)) return 'release'
      if (isInterrupted({ end, json })) {
        this.#begin(row, runMs)
        this.#giveUp(row, { workerId, codeVersion, log }, json)
        // A worker sees a deadline pass slightly early. The task must not start twice in the time that remains.
        if (json === EXPIRED && this.isAtMostOnce(ticket) && state.tasks.deadlineOf(row) < Infinity)
          state.ready.delay(row, Infinity)
      } else if (state.ready.phaseOf(row) === Phase.running) this.#giveUp(row, { workerId, codeVersion })
      else this.#putBack(row)
      return 'release'
    }
    this.#begin(row, runMs)
    this.averageRunMs += (runMs - this.averageRunMs) * AVERAGE_WEIGHT
    this.averageResultChars += (json.length - this.averageResultChars) * AVERAGE_WEIGHT
    this.runMs.add(runMs)
    this.endedAtMs = state.ports.now()
    const postponement = postponementOf({ end, json })
    state.log.beginGroup()
    const isDetailed =
      this.#track.kindQueue.kind.queue.settings.keepDetails === true ||
      state.running.progress.has(ticket as Ticket)
    if (end === 'succeeded') {
      if (isDetailed || state.tasks.details[row]?.history !== undefined)
        noteAttempt(state, row, end, { workerId, codeVersion, runMs, log })
      endTask(state, row, [end, json, Math.round(runMs)], workerId)
      return 'keep'
    }
    const report = { workerId, codeVersion, runMs, log }
    if (postponement !== undefined) {
      noteAttempt(state, row, 'postponed', report, splitCauses(json).error)
      postponeTask(state, row, postponement, { json, workerId })
    } else if (end === 'parked') {
      if (isDetailed || log !== undefined) noteAttempt(state, row, end, report)
      parkTask(state, row, JSON.parse(json) as StepRequests, workerId)
    } else failTask(state, row, { ...report, error: json, cause: end === 'failed' ? 'thrown' : 'final' })
    return 'keep'
  }

  takeBack([ticket]: Item, workerId: string): void {
    if (this.isAssigned(ticket)) this.#giveUp(this.#rowOf(ticket), { workerId })
  }

  lose([ticket]: Item, workerId: string, cause: Loss, codeVersion?: string, isLapse?: boolean): void {
    const row = this.#rowOf(ticket)
    if (row === NONE) return
    if (cause === 'lostWaiting') return this.#giveUp(row, { workerId, codeVersion })
    const state = this.#state
    const { tasks, ready, log, effects } = state
    const [id, resume] = [tasks.ids[row]!, ready.turns.suspend(tasks.kinds[row]!.queue)]
    log.beginGroup()
    this.#begin(row, 0)
    const error = JSON.stringify(workerLostError((tasks.details[row]?.attempts ?? 0) + 1, isLapse))
    failTask(state, row, { error, workerId, codeVersion, cause, isLapse })
    effects.whenDurable({ type: 'durable', resolve: () => tasks.rowOf(id) === row && ready.putBack(row) })
    // Later tasks must not overtake the lost tasks, and these need the higher fencing token.
    effects.whenDurable({ type: 'durable', resolve: resume })
  }

  /** Fails the tasks that are ready now, except for flows that have begun. Later tasks may find other nodes. */
  refuse(error: TaskError): void {
    const { tasks, ready, ports } = this.#state
    const nowMs = ports.now()
    const isPatient = nowMs - (this.#refusedAtMs ??= nowMs) < ROLLOUT_MS
    for (let left = MAX_REFUSED; left > 0; left--) {
      const ticket = this.suspect?.index ?? this.next()
      if (ticket === undefined) return
      const row = this.#rowOf(ticket)
      const { journal, parentId } = tasks.details[row] ?? {}
      if (isPatient && (parentId !== undefined || (journal?.entries.length ?? 0) > 0)) {
        ready.delay(row, nowMs + ROLLOUT_CHECK_MS)
        continue
      }
      this.#state.log.beginGroup()
      failTask(this.#state, row, {
        error: JSON.stringify(error),
        workerId: '',
        cause: 'final',
      })
    }
    this.#state.ready.turns.changed.add(this.#track.kindQueue)
  }

  progress(): { readonly pending: number; readonly recorded: number; readonly failed: number } {
    const { succeeded, failed } = this.#track.kindQueue.kind.totals
    return { pending: this.readyCount(), recorded: succeeded + failed, failed }
  }

  validate(isInFlight: (ticket: Ticket) => boolean): void {
    const { tasks, ready } = this.#state
    const { kind } = this.#track.kindQueue
    for (let row = FIRST_ROW; row < tasks.kinds.length; row++)
      if (tasks.kinds[row] === kind && ready.isAssigned(row))
        assert(isInFlight(tasks.tickets[row]!), `each running task of ${kind.id} is with a worker`)
  }

  /** The task may have begun, and runs again without using an attempt. `error` is JSON. */
  #giveUp(row: Row, report: AttemptReport, error?: string): void {
    const { tasks, ready, log, effects } = this.#state
    const resume = ready.turns.suspend(tasks.kinds[row]!.queue)
    log.beginGroup()
    if (ready.phaseOf(row) === Phase.running) noteAttempt(this.#state, row, 'interrupted', report, error)
    this.#putBack(row)
    log.raiseFencingToken()
    // Later tasks must not overtake this task, which needs the higher fencing token.
    effects.whenDurable({ type: 'durable', resolve: resume })
  }

  #putBack(row: Row): void {
    const { tasks, ready, running, ports } = this.#state
    const ticket = tasks.tickets[row] as Ticket
    running.listeners.delete(ticket)
    running.progress.delete(ticket)
    running.loggedStarts.delete(ticket)
    ready.withdraw(row)
    ready.place(row, ports.now())
    ready.putBack(row)
  }

  #begin(row: Row, agoMs: number): void {
    const { ready, tasks, feeds, ports } = this.#state
    if (row === NONE || ready.phaseOf(row) !== Phase.held) return
    const nowMs = ports.now()
    const atMs = nowMs - agoMs
    this.#state.running.begin(row, atMs, nowMs)
    if (atMs < ready.turns.inheritedAtMs) return
    if (tasks.details[row]?.journal?.seen === undefined)
      this.waitMs.add(Math.max(0, atMs - Math.max(tasks.addedAtMs[row]!, ready.dueAtMsOf(row))))
    feeds.onStarted(row, agoMs)
  }

  /**
   * Whether the task has missed its deadline. It may not have ended yet, because its timer waits for a read
   * of the inbox.
   */
  #isLate(row: Row): boolean {
    return this.hasDeadlines && this.#state.tasks.deadlineOf(row) <= this.#state.ports.now()
  }

  #room(): number {
    const { ready, load, ports } = this.#state
    const awaitsInputs = this.#track.awaitsInputs && !ready.shelfWaits.isStoreDown
    return load.isOnHold || awaitsInputs ? 0 : ready.turns.roomOf(this.#track.kindQueue, ports.now())
  }

  /** Returns `NONE` unless a worker may have this ticket. */
  #rowOf(ticket: number): Row {
    const { tasks, ready } = this.#state
    const row = tasks.rowOfTicket(ticket as Ticket)
    if (row === NONE || tasks.kinds[row] !== this.#track.kindQueue.kind) return NONE
    return tasks.details[row]?.state !== undefined || ready.order.firstBefore(row) !== row ? NONE : row
  }
}
