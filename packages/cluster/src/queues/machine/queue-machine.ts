// The front of all decisions about queues. `QueueMachine` passes frames, requests and time to the rules, and
// decides when to commit and to fold. The dispatcher sees each kind as a `KindBacklog`. `needs.ts`,
// `stalled-waits.ts` and `outlook.ts` explain waits.

import { mapPacked } from '@conclave/core'
import type { Need } from '../../dispatch/waits/waits.ts'
import type { AttemptLog } from '../../base/tasks/task-event.ts'
import type { Begun } from '../../base/znodes/segment.ts'
import type { TaskEnd } from '../../base/tasks/outcome.ts'
import type { StepRequests } from '../../base/tasks/step-request.ts'
import { formatTaskId, taskIdAt, type TaskId, type Ticket } from '../../base/tasks/task-id.ts'
import { applyToDeadLetter, targetOf } from '../admin/bulk-actions.ts'
import { Removals } from '../admin/removals.ts'
import type { LiveTask, SearchState } from '../admin/search/task-views.ts'
import type { ArchiveLimits } from '../archive/archive-machine.ts'
import type { KindEntry } from '../ledger/catalogue/catalogue.ts'
import { NONE } from '../ledger/structures/columns.ts'
import { excessOf } from '../ledger/structures/compaction.ts'
import { foldLedger, type Fold } from '../ledger/fold.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { awaitableUntilMs, type Outcome } from '../ledger/outcomes/outcome.ts'
import type { BulkAction, ControlRequest, Target } from '../model/control.ts'
import { CAPACITY, RESERVE, type Capacity } from '../model/limits.ts'
import type { Usage } from '../model/inbox-usage.ts'
import type {
  Frame,
  ItemStatus,
  QueueLeaderMessage,
  StalledWaits,
  DeadLetterRequest,
  Swept,
} from '../model/messages.ts'
import { Phase } from '../ready/ready-tasks.ts'
import { taskFinderOf, type ShelfAdvice } from '../rules/cold/deferring.ts'
import { SHELF_LIMITS, type ShelfLimits } from '../shelf/shelf-limits.ts'
import { Shelving } from '../rules/cold/shelving.ts'
import { audit } from '../rules/tasks/actions.ts'
import { admitFrame } from '../rules/tasks/admission.ts'
import { outcomeMessages, type Subscribers, type Ending } from '../state/subscribers.ts'
import type { ChangeFeeds } from '../state/change-feeds.ts'
import { adoptJob, endJob, followAllJobs } from '../rules/journals/child-jobs.ts'
import type { PendingCommit, LogPosition } from '../state/commit-log.ts'
import { answerControl } from '../admin/control.ts'
import { expireTask } from '../rules/tasks/dead-letters.ts'
import { onDeadline } from '../rules/tasks/deadlines.ts'
import { replaceIfOutdated } from '../rules/tasks/debouncing.ts'
import { offerEarly } from './early-offer.ts'
import type { QueueEffect } from '../state/effects.ts'
import { cancelTask } from '../rules/tasks/endings.ts'
import { Inspection } from '../admin/inspection.ts'
import { settleDue } from '../rules/journals/journal-news.ts'
import { HeldTasks } from './held-tasks.ts'
import { KindBacklog } from './kind-backlog.ts'
import { couldForgetQueues, forgetUnusedKinds } from '../rules/tasks/kinds.ts'
import { outlookOf, type BatchWaits, type QueueOutlook } from './outlook.ts'
import { needsOf } from './needs.ts'
import { newQueueState, type KindRegistry, type QueuePorts, type QueueState } from '../state/queue-state.ts'
import { Reach } from '../rules/cold/reach.ts'
import { askParents } from '../rules/flows/renames.ts'
import { restoreDeferred } from '../rules/cold/run-deferred.ts'
import { StalledChildren } from '../rules/flows/stalled-children.ts'
import { stalledWaits } from './stalled-waits.ts'
import { recordSteps } from '../rules/flows/steps.ts'
import { Reservations } from './reservations.ts'
import { inputsOf, type WorkerInputs } from './worker-inputs.ts'

/** When the leader folds the log. A takeover replays about this much. */
export interface FoldLimits {
  readonly commits: number
  readonly bytes: number
  /** Only a fold deletes the inputs and the expired outcomes of a quiet queue. */
  readonly ageMs: number
  /** Default: `CAPACITY`. */
  readonly capacity?: Capacity
  /** Default: `SHELF_LIMITS`. */
  readonly shelves?: ShelfLimits
  /** Default: `ARCHIVE_LIMITS`. */
  readonly archive?: ArchiveLimits
}

export const FOLD_LIMITS: FoldLimits = { commits: 1_000, bytes: 1024 * 1024, ageMs: 600_000 }
/** A fold writes the whole manifest, so the log must be this many times larger. */
const LOG_PER_MANIFEST = 4
/** How many timers one call of `advance` handles, so that the leader stays responsive. */
const MAX_DUE = 20_000
const STAMP_MS = 10_000

/**
 * Decides everything about the queues of one term. It has no I/O: the dispatcher calls its backlogs, the queue leader calls its
 * methods, and `takeEffects` returns what must happen.
 */
export class QueueMachine {
  readonly inspection: Inspection
  readonly shelving: Shelving
  readonly reach: Reach
  readonly removals: Removals
  readonly held: HeldTasks
  readonly reservations: Reservations
  readonly #state: QueueState
  readonly #limits: FoldLimits
  readonly #stalledChildren: StalledChildren
  readonly #backlogs = new Map<KindEntry, KindBacklog>()
  /** The releases that have become durable since the last `takeEffects`. */
  #released: PendingCommit['released'][] = []
  #folding: Fold | undefined
  #isFoldWanted = false
  #manifestBytes = 0
  #foldedAtMs: number
  #wasOnHold = false

  constructor(ledger: Ledger, position: LogPosition, ports: QueuePorts, limits: FoldLimits = FOLD_LIMITS) {
    const kinds: KindRegistry = { open: kind => this.#openKind(kind), close: kind => this.#closeKind(kind) }
    this.#state = newQueueState(ledger, position, { ports, kinds }, limits.capacity ?? CAPACITY)
    this.#limits = limits
    this.#stalledChildren = new StalledChildren(this.#state)
    this.#foldedAtMs = ports.now()
    this.inspection = new Inspection(this.#state, this.#backlogs)
    const { ready } = this.#state
    if (ledger.nextTicket > 1) ready.turns.inheritedAtMs = ports.now()
    for (const kind of ledger.catalogue.kinds.values()) this.#openKind(kind)
    ready.restore(ports.now())
    this.shelving = new Shelving(this.#state, limits.shelves ?? SHELF_LIMITS)
    this.reach = new Reach(this.#state)
    this.removals = new Removals(this.#state)
    restoreDeferred(this.#state)
    this.held = new HeldTasks(this.#state)
    this.reservations = new Reservations(this.#state)
    followAllJobs(this.#state)
  }

  get searchState(): SearchState {
    return this.#state
  }

  get subscribers(): Subscribers {
    return this.#state.subscribers
  }

  get feeds(): ChangeFeeds {
    return this.#state.feeds
  }

  /** No task starts until `allowStarts`. */
  waitForInbox(): void {
    this.#state.load.isReadingInbox = true
  }

  allowStarts(): void {
    const { load, ready, ports } = this.#state
    // Other tasks overtake those that wait for the index. One slice completes it for all but large backlogs.
    ready.indexShelves(ports.now())
    load.isReadingInbox = false
  }

  /** When the next timer of a task fires, for a delay, a sleep or a timeout. */
  get taskDueAtMs(): number {
    return this.#state.ready.timers.nextAtMs
  }

  /** When a delay, a backoff, a sleep, or a limit ends next. */
  get nextDueAtMs(): number {
    const { timers, turns } = this.#state.ready
    return Math.min(timers.nextAtMs, turns.nextAtMs)
  }

  /** When `advance` must be called. */
  get wakeAtMs(): number {
    return Math.min(
      this.#state.load.isFoldFull ? Infinity : this.nextDueAtMs,
      this.#foldAtMs,
      this.#stampAtMs,
      this.#state.log.dueAtMs,
      this.#state.ready.order.passAtMs,
      this.#stalledChildren.checkAtMs,
      this.shelving.wakeAtMs,
    )
  }

  /** Whether the servers must catch up before the leader takes another frame from the inbox. */
  get isBehind(): boolean {
    return this.#state.load.isFoldBehind || this.#state.load.isCongested
  }

  /** Whether the queues can still grow beyond their limits. */
  get hasReserve(): boolean {
    return this.#state.load.fill < RESERVE
  }

  get backlog(): QueueState['load']['backlog'] {
    return this.#state.load.backlog
  }

  /** Lists the queues by their names. */
  usage(): Omit<Usage, 'serial'> {
    const { queues, kinds } = this.#state.ledger.catalogue
    const sizes = [...queues].map(
      ([name, { countedBytes, settings }]) => [name, [countedBytes, settings.maxBytes]] as const,
    )
    const hasUnusedQueues = couldForgetQueues(this.#state) || undefined
    return {
      fill: this.#state.load.fill,
      kinds: kinds.size,
      hasUnusedQueues,
      queues: Object.fromEntries(sizes),
    }
  }

  /** The producers whose last frame the ledger knows. Delete one when it can send no more frames. */
  get producers(): Pick<Map<number, { readonly number: number }>, 'get' | 'has' | 'keys' | 'delete'> {
    return this.#state.ledger.producers
  }

  /** Answers the link when the frame is durable. With `watch`, the link watches its tasks, if all of them are live. */
  addFrame(link: number, frame: Frame, lines: readonly string[], watch = false, advice?: ShelfAdvice): void {
    const { ledger, subscribers } = this.#state
    const { number, firstId, items } = frame
    const notes = admitFrame(this.#state, frame, lines, taskFinderOf(this.#state, advice))
    const isWatched = watch && items.every((_, index) => ledger.findLive(taskIdAt(firstId, index)) !== NONE)
    if (isWatched)
      for (let index = 0; index < items.length; index++) subscribers.watch(link, taskIdAt(firstId, index))
    this.tell(link, { type: 'added', number, notes, isWatched })
  }

  addFromInbox(frame: Frame, lines: readonly string[], writtenAtMs: number): readonly ItemStatus[] {
    const atMs = Math.floor(Math.min(writtenAtMs, this.#state.ports.now()))
    return admitFrame(this.#state, frame, lines, taskFinderOf(this.#state), atMs)
  }

  /** Tells the link the outcome of each task when it has one. Returns the ids whose outcomes are not in memory. */
  watch(link: number, ids: readonly TaskId[]): TaskId[] {
    const { ledger, tasks, subscribers } = this.#state
    const endings: Ending[] = []
    const unknown: TaskId[] = []
    for (const id of ids) {
      const row = ledger.find(id)
      if (row === NONE && ledger.shelves.withId(id)?.isLive === true) subscribers.watch(link, id)
      else if (row === NONE) {
        const outcome = ledger.outcomeOf(id)
        if (outcome === undefined) unknown.push(id)
        else endings.push(this.#endingOf(id, outcome))
      } else if (tasks.details[row]?.state === 'dead')
        endings.push({ id, status: 'failed', value: tasks.details[row].error! })
      else subscribers.watch(link, id)
    }
    if (endings.length + unknown.length < ids.length) this.#state.effects.dispatch({ type: 'resultsAwaited' })
    this.#tellEndings(link, endings)
    return unknown
  }

  /** Tells the link what the pages of outcomes have about these ids. */
  tellOutcomes(link: number, ids: readonly TaskId[], found: ReadonlyMap<number, Outcome>): void {
    this.#tellEndings(
      link,
      ids.map(id => this.#endingOf(id, found.get(id))),
    )
  }

  /** Sends the message when everything that it may reveal is durable. */
  tell(link: number, message: QueueLeaderMessage, lines?: readonly string[]): void {
    this.#state.effects.whenDurable({ type: 'tell', link, message, lines })
  }

  whenDurable(resolve: () => void): void {
    this.#state.effects.whenDurable({ type: 'durable', resolve })
  }

  /** Returns whether the task was live. */
  cancel(id: TaskId, by: string): boolean {
    const row = this.#state.ledger.findLive(id)
    if (row === NONE) return false
    const { queue } = this.#state.tasks.kinds[row]!.kind
    cancelTask(this.#state, row, by)
    audit(this.#state, { by, action: 'task.cancel', subject: formatTaskId(id), queue })
    return true
  }

  applyToDeadLetter(request: DeadLetterRequest): Swept {
    return applyToDeadLetter(this.#state, request)
  }

  targetOf(action: BulkAction, task: LiveTask): Target | undefined {
    return targetOf(this.#state, action, task)
  }

  control(request: ControlRequest): unknown {
    return answerControl(this.#state, this.shelving, request)
  }

  inputsOf(tickets: readonly Ticket[]): WorkerInputs {
    return inputsOf(this.#state, tickets)
  }

  /** Logs the tasks of a backlog that a worker has. */
  keepBegun(backlogId: string, begun: Begun): void {
    this.#state.log.beginGroup()
    this.#state.log.write(['begun', this.#state.ledger.catalogue.findKind(backlogId)!.number, begun])
  }

  /** A running attempt has begun steps. The leader ignores an attempt that it has replaced. */
  recordSteps(workerId: string, ticket: Ticket, requests: StepRequests): void {
    const { tasks, ready } = this.#state
    const row = tasks.rowOfTicket(ticket)
    if (row !== NONE && ready.isAssigned(row)) recordSteps(this.#state, row, requests, workerId)
  }

  /** Only the end of the attempt makes its progress durable. */
  noteProgress(ticket: Ticket, json: string): void {
    const { tasks, ready, running, feeds } = this.#state
    const row = tasks.rowOfTicket(ticket)
    if (row === NONE || !ready.isAssigned(row)) return
    const progress = JSON.parse(json) as NonNullable<AttemptLog['progress']>
    running.progress.set(ticket, progress)
    feeds.onProgress(row, progress[1])
  }

  /** The file of this backlog's task may have a new name. */
  askParents(backlogId: string): void {
    askParents(this.#state, backlogId)
  }

  /** The record of a job names this task as its parent. */
  adoptJob(id: TaskId, jobId: string): void {
    adoptJob(this.#state, id, jobId)
  }

  endJob(id: TaskId, jobId: string, outcome: [TaskEnd, string]): void {
    endJob(this.#state, id, jobId, outcome)
  }

  /** Returns what must happen before a task can end. */
  needsOf(id: TaskId): Iterable<Need> {
    return needsOf(this.#state, this.shelving, id)
  }

  stalledWaits(link: number, stalls: ReadonlyMap<string, string | undefined>): StalledWaits {
    return stalledWaits(this.#state, this.shelving, link, stalls)
  }

  /** Fires the timers, those of tasks only up to `untilMs`. `stalls` tells why no node can run a backlog. */
  advance(stalls: () => ReadonlyMap<string, string | undefined>, untilMs = Infinity): void {
    const state = this.#state
    const { timers, turns } = state.ready
    const nowMs = state.ports.now()
    if (nowMs >= this.#stampAtMs) state.log.stamp()
    state.ready.indexShelves(nowMs)
    turns.advance(nowMs)
    state.running.passKeys(nowMs)
    if (nowMs >= this.#stalledChildren.checkAtMs) this.#stalledChildren.check(stalls())
    const dueMs = Math.min(nowMs, untilMs)
    for (let left = MAX_DUE; left > 0 && timers.nextAtMs <= dueMs && !state.load.isFoldFull; left--) {
      const row = timers.first
      const phase = state.ready.phaseOf(row)
      timers.clear(row)
      state.log.beginGroup()
      if (phase === Phase.dead || phase === Phase.remembered) expireTask(state, row)
      else if (phase === Phase.shelved) this.shelving.onDue(row)
      else if (state.tasks.deadlineOf(row) <= dueMs) onDeadline(state, row)
      else if (phase !== Phase.delayed && state.tasks.details[row]?.journal === undefined) {
        if (phase !== Phase.ready || !replaceIfOutdated(state, row))
          timers.set(row, state.tasks.deadlineOf(row))
      } else if (phase !== Phase.delayed && settleDue(state, row, dueMs)) continue
      else if (state.ready.isAssigned(row)) state.ready.watchJournal(row)
      else state.ready.place(row, nowMs)
    }
  }

  /** The commit in flight is durable. `zxid` is its zxid, if it needs one. */
  committed(zxid: bigint | undefined): void {
    const state = this.#state
    const commit = state.log.confirm()
    state.running.onCommitted(commit, zxid)
    state.unwritten.onCommitted(commit, state.ports.now())
    if (commit.released.size > 0) this.#released.push(commit.released)
    // A producer must learn of an add before it learns of the outcome.
    for (const effect of commit.effects) state.effects.push(effect)
    state.subscribers.announce(commit.ended, state.effects)
  }

  /** `QueuePorts.leadMs` has changed. */
  moveFixedStarts(): void {
    this.#state.ready.moveFixedStarts(this.#state.ports.now())
  }

  foldSoon(): void {
    this.#isFoldWanted = true
  }

  folded(): void {
    const { closedLoans: names } = this.#folding!
    if (names.length > 0) this.#state.effects.push({ type: 'removeObjects', names })
    this.#folding = undefined
  }

  /** Returns what must happen now, in this order. Performing the effects can cause further effects. */
  takeEffects(): QueueEffect[] {
    const state = this.#state
    const nowMs = state.ports.now()
    if (nowMs >= this.#foldAtMs) this.#fold()
    state.flows.release()
    this.shelving.advance()
    if (state.ports.hasOwnServer !== true) offerEarly(state)
    const commit = state.log.nextCommit()
    const effects = state.effects.take()
    if (commit !== undefined) effects.unshift({ type: 'commit', commit })
    const news = this.#newsForDispatcher()
    // Producers get their answers first, so that they prepare their next tasks while the leader hands these out.
    if (news !== undefined) effects.push(news)
    return effects
  }

  /** `stalls` tells why no node can run the tasks of each backlog. */
  outlook(stalls: ReadonlyMap<string, string | undefined>, waits?: BatchWaits): QueueOutlook {
    return outlookOf(this.#state, this.shelving, this.#backlogs, stalls, waits)
  }

  /** See `RunningAttempts.limitedAborts`. */
  get limitedAborts(): number {
    return this.#state.running.limitedAborts
  }

  /** Whether an aborted attempt under a concurrency limit may still run. */
  get hasOpenLimitedAborts(): boolean {
    return this.#state.running.openLimitedAborts > 0
  }

  validate(): void {
    this.#state.ready.validate()
  }

  /**
   * When to log the time. If the servers' clock was set back, the next leader continues from the last logged
   * time, and an old record would prolong all delays.
   */
  get #stampAtMs(): number {
    const { ready, ledger } = this.#state
    return ready.leadMs() > 0 && this.taskDueAtMs < Infinity ? ledger.atMs + STAMP_MS : Infinity
  }

  get #foldAtMs(): number {
    const { log, tasks, ledger, load } = this.#state
    if (this.#folding !== undefined) return Infinity
    if (this.#isFoldWanted || load.excessBytes > 0 || load.isFoldFull) return 0
    // Fold only for room until the inbox is read. It may have a longer retention for outcomes that a fold would drop.
    if (load.isReadingInbox && !load.isFoldBehind) return this.shelving.foldAtMs
    if (ledger.scrub.belowPage !== undefined) return 0
    const { commits, bytes } = this.#limits
    const maxBytes = Math.min(Math.max(bytes, LOG_PER_MANIFEST * this.#manifestBytes), 8 * bytes)
    // With a backlog, a fold must copy most of the log into pages. So each byte counts fully.
    const logBytes = tasks.bytes < bytes ? log.replayBytes : log.bytes
    const isLong = log.commits >= commits || logBytes + tasks.unpagedBytes >= maxBytes
    // The first outcomes after a takeover must not wait for a fold.
    if (isLong && log.isDurable(1)) return 0
    const needsAtMs = log.bytes > 0 ? 0 : Math.min(...ledger.outcomePages.map(page => page.expiresAtMs))
    return Math.min(
      Math.max(needsAtMs, this.#foldedAtMs + this.#limits.ageMs),
      this.shelving.foldAtMs,
      ledger.scrub.dueAtMs ?? Infinity,
    )
  }

  #fold(): void {
    const state = this.#state
    // The dispatcher may just have met the hold that this fold ends.
    this.#wasOnHold ||= state.load.isOnHold
    forgetUnusedKinds(state)
    state.log.stamp()
    const fold = foldLedger(state.ledger, state.log.nextGeneration(), state.load.capacity)
    state.load.excessBytes = excessOf(state.ledger.pages, state.load.capacity)
    this.#folding = fold
    this.#isFoldWanted = false
    this.shelving.returnedBytes = 0
    this.#manifestBytes = fold.manifest.length
    this.#foldedAtMs = state.ports.now()
    state.effects.push({ type: 'packed', fold })
    state.effects.whenDurable({ type: 'fold', fold })
  }

  #newsForDispatcher(): QueueEffect | undefined {
    const { ready } = this.#state
    const { isOnHold } = this.#state.load
    const { changed } = ready.turns
    if (isOnHold !== this.#wasOnHold)
      for (const { kindQueue } of ready.tracks.values()) changed.add(kindQueue)
    this.#wasOnHold = isOnHold
    if (changed.size === 0 && this.#released.length === 0) return undefined
    const confirmed = []
    for (const released of this.#released)
      for (const [{ id: backlogId }, { tickets, workerIds }] of released)
        confirmed.push({
          backlogId,
          results: mapPacked(tickets, (index, at) => ({ index, workerId: workerIds[at]! })),
        })
    const backlogIds = mapPacked([...changed], ({ kind }) => kind.id)
    changed.clear()
    this.#released = []
    return { type: 'dispatch', event: { type: 'backlogsAdvanced', backlogIds, confirmed } }
  }

  #openKind(kind: KindEntry): void {
    const backlog = new KindBacklog(this.#state, kind, this.#state.ready.open(kind))
    this.#backlogs.set(kind, backlog)
    this.#state.effects.dispatch({ type: 'backlogAdded', backlog, begun: kind.begun })
  }

  #closeKind(kind: KindEntry): void {
    this.#backlogs.delete(kind)
    this.#state.ready.close(kind)
    this.#state.effects.dispatch({ type: 'backlogRemoved', backlogId: kind.id })
  }

  #endingOf(id: TaskId, outcome: Outcome | undefined): Ending {
    const isKept = outcome !== undefined && awaitableUntilMs(outcome) > this.#state.ports.now()
    return isKept ? outcome : { id, status: 'missing', value: '' }
  }

  #tellEndings(link: number, endings: readonly Ending[]): void {
    if (endings.length > 0)
      for (const effect of outcomeMessages(link, endings)) this.#state.effects.whenDurable(effect)
  }
}
