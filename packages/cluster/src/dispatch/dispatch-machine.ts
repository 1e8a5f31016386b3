import { assert, type Machine } from '@conclave/core'
import type { BegunItem } from '../base/link/messages.ts'
import type { ModuleClaims } from '../base/members/module-claims.ts'
import type { Begun } from '../base/znodes/segment.ts'
import { isInterrupted } from '../base/tasks/outcome.ts'
import { postponementOf } from '../base/tasks/retry-later.ts'
import { Absences, type AbsencePorts } from './absences.ts'
import { Agenda, type Entry } from './agenda.ts'
import { SELF_AFTER_MS, stallOf } from './assignment.ts'
import type { Backlog, Item, Reporter } from './backlog.ts'
import type { DispatchEffect, DispatchEvent, LinkedWorker } from './dispatch-events.ts'
import { ownWorkerFor } from './foresight.ts'
import { GroupCommit, type Confirmation } from './group-commit.ts'
import { guessStarts } from './held-tasks.ts'
import { Holdings } from './holdings.ts'
import { Recalls, recallStrictly } from './recalls.ts'
import { asksForName, followRename } from './renames.ts'
import { WorkerTable } from './worker-table.ts'
import { assignTasks } from './round.ts'
import { WaitKeeper } from './wait-keeper.ts'
import type { NeedsOfTask } from './waits.ts'
import { WorkerLoad } from './worker-load.ts'

/** How often the leader checks timeouts such as `SELF_AFTER_MS`. */
const WAKE_MS = SELF_AFTER_MS / 2
/** Up to this many workers, each event is followed by its own round of assignments. */
const MAX_EAGER_WORKERS = 64
/**
 * The pause between two rounds in a larger cluster. It grows with the workers, so that rounds take the same
 * share of the leader's time at any size.
 */
const ROUND_PAUSE_MS_PER_WORKER = 0.01

export interface DispatchPorts extends Partial<Pick<AbsencePorts, 'reserveFor' | 'isStandIn'>> {
  readonly needsOfTask?: NeedsOfTask
  readonly storeClaims?: (read: () => ModuleClaims, isForNewJob: boolean) => void
}

/** Plain data for reports and tests. */
export interface DispatchState {
  readonly backlogs: readonly (ReturnType<Backlog['progress']> & {
    readonly backlogId: string
    readonly queue?: string | undefined
    readonly averageRunMs: number
    /** Why no node can run the tasks. */
    readonly stalled?: string | undefined
  })[]
  readonly workers: readonly { readonly workerId: string; readonly inFlight: number }[]
  readonly sickWorkers: readonly string[]
}

/** Decides which worker gets a task, when results are recorded, and what happens to the tasks of a dead worker. */
export class DispatchMachine<Write> implements Machine<DispatchEvent<Write>, DispatchEffect<Write>> {
  readonly holdings: Holdings
  readonly #agenda: Agenda = new Agenda(backlogId => this.#commits.update(backlogId))
  readonly #commits = new GroupCommit<Write>(backlogId => this.#agenda.touch(backlogId))
  readonly #table = new WorkerTable()
  readonly #recalls = new Recalls(this.#agenda, this.#table)
  readonly #waits: WaitKeeper
  readonly #absences: Absences
  readonly #storeClaims: DispatchPorts['storeClaims']
  #foreseen: { readonly entry: Entry; readonly worker: WorkerLoad } | undefined
  #checkedAtMs = -Infinity
  #nextRoundAtMs = -Infinity
  /** An event has come during the pause between two rounds. */
  #isRoundOwed = false
  /** No timeout is running, so the leader can sleep. */
  #isIdle = false
  #isStopping = false
  #nowMs = 0
  #effects: DispatchEffect<Write>[] = []

  constructor({
    needsOfTask = () => [],
    reserveFor = () => {},
    isStandIn = false,
    storeClaims,
  }: DispatchPorts = {}) {
    this.#storeClaims = storeClaims
    this.#absences = new Absences(this.#agenda, this.#table, {
      reserveFor,
      isStandIn,
      onSpared: (worker, backlog) => this.#shortenBegun(worker, backlog),
    })
    this.holdings = new Holdings(this.#agenda, this.#table, this.#absences)
    this.#waits = new WaitKeeper(this.#agenda, this.#table, needsOfTask)
  }

  get wakeAtMs(): number {
    return Math.min(
      this.#isIdle ? Infinity : this.#checkedAtMs + WAKE_MS,
      this.#agenda.wakeAtMs,
      this.#isRoundOwed ? this.#nextRoundAtMs : Math.max(this.#recalls.checkAtMs, this.#nextRoundAtMs),
      this.#table.precedence.wakeAtMs,
    )
  }

  step(event: DispatchEvent<Write> & { readonly nowMs: number }): readonly DispatchEffect<Write>[] {
    const { nowMs } = event
    this.#nowMs = nowMs
    this.#effects = []
    if (this.#isIdle) this.#checkedAtMs = nowMs
    this.#handle(event)
    if (this.#table.precedence.follow(event, nowMs))
      this.#storeClaims?.(() => this.#table.precedence.claims, event.type === 'backlogAdded')
    this.#agenda.update(nowMs)
    this.#record()
    this.#isRoundOwed = nowMs < this.#nextRoundAtMs
    if (!this.#isRoundOwed && !('hasMore' in event && event.hasMore === true)) this.#visitWorkers(nowMs)
    this.#checkForeseen()
    // `needsCheck` looks at all workers, so it waits for the round too.
    this.#isIdle =
      !this.#isRoundOwed &&
      this.#agenda.ready.length === 0 &&
      !this.#waits.isNeeded &&
      !this.#absences.needsCheck
    return this.#effects
  }

  /** Assigns and recalls tasks. Its cost grows with the number of workers. */
  #visitWorkers(nowMs: number): void {
    const { size } = this.#table.workers
    if (size > MAX_EAGER_WORKERS) this.#nextRoundAtMs = nowMs + size * ROUND_PAUSE_MS_PER_WORKER
    const usable = this.#table.usable(nowMs)
    const canAssign = !this.#table.isIncomplete(nowMs) && !this.#commits.isCongested && !this.#isStopping
    if (canAssign) this.#absences.reserve(nowMs)
    if (canAssign && this.#agenda.ready.length > 0) {
      this.#effects = this.#effects.concat(assignTasks(this.#agenda, usable, nowMs))
      this.#agenda.update(nowMs)
      this.#record()
    }
    if (canAssign && this.#waits.isNeeded) this.#effects.push(...this.#waits.step(usable, nowMs))
    for (const worker of this.#table.workers.values())
      if (!worker.reportsStarts && worker.linked)
        for (const { spec, item } of guessStarts(worker)) this.begin(worker.workerId, [spec.id, item[0], 0])
    this.#effects.push(...this.#recalls.step(canAssign ? usable : [], nowMs))
  }

  /** An attempt has begun. This frees no slot, so it needs no step. */
  begin(workerId: string, [backlogId, index, agoMs]: BegunItem): void {
    if (this.#table.workers.get(workerId)?.begin(backlogId, index) === true)
      this.#agenda.peek(backlogId)?.backlog.begin?.(index, agoMs)
  }

  /**
   * Announces new tasks that the next step will bring. If the leader's own node should run them, this returns
   * the record of that assignment, which the commit of their add must contain.
   */
  foresee(backlogId: string, indexes: readonly number[], nowMs: number): Begun | undefined {
    const entry = this.#agenda.peek(backlogId)
    if (entry === undefined || this.#agenda.ready.length > 0 || this.#foreseen !== undefined) return undefined
    if (nowMs < this.#nextRoundAtMs) return undefined
    const worker = ownWorkerFor(entry, indexes.length, this.#table.usable(nowMs), nowMs)
    if (worker === undefined) return undefined
    const { workerId, incarnation, slots, items } = worker.begunOf(backlogId)
    entry.foreseen = { workerId, indexes }
    this.#foreseen = { entry, worker }
    return { workerId, incarnation, slots, items: items.concat(indexes.map(index => [index, 1])) }
  }

  /** Corrects the record from `foresee` if one of its tasks has gone to another worker, or still waits. */
  #checkForeseen(): void {
    if (this.#foreseen === undefined) return
    const { entry, worker } = this.#foreseen
    const { indexes } = entry.foreseen!
    this.#foreseen = entry.foreseen = undefined
    const { id } = entry.backlog.spec
    if (this.#agenda.peek(id) === entry && !indexes.every(index => worker.has(id, index)))
      this.#shortenBegun(worker, entry.backlog)
  }

  #handle(event: DispatchEvent<Write>): void {
    const { workers } = this.#table
    switch (event.type) {
      case 'backlogAdded':
        if (event.writer !== undefined) this.#commits.add(event.backlog.spec.id, event.writer)
        return this.#add(event.backlog, event.begun)
      case 'backlogChanged':
        return this.#changed(event.backlogId)
      case 'backlogsAdvanced':
        for (const backlogId of event.backlogIds) this.#agenda.touch(backlogId)
        for (const { backlogId, results } of event.confirmed)
          this.#confirm(backlogId, { results, failures: [] })
        return
      case 'backlogsRestricted':
        for (const backlogId of event.backlogIds) this.#tellLimit(backlogId, workers.values())
        return void this.#effects.push(...recallStrictly(workers.values(), event.backlogIds))
      case 'backlogRenamed': {
        const entry = this.#agenda.peek(event.backlogId)
        if (entry === undefined || entry.backlog.spec.task === event.task) return
        entry.otherName = event.task
        return followRename(entry, [...workers.values()])
      }
      case 'backlogRemoved':
        this.#forget(event.backlogId)
        return this.#dropEverywhere(event.backlogId)
      case 'claimsLoaded':
        return
      case 'registryAwaited':
        this.#table.isFinding = true
        return
      case 'registryRead': {
        const hasJobs = this.#agenda.all().some(({ backlog }) => backlog.spec.queue === undefined)
        this.#table.foundAll(this.#nowMs, event.isRecorded && !hasJobs)
        return this.#absences.onAllFound()
      }
      case 'stopping':
        this.#isStopping = true
        return
      case 'workerFound':
        this.#absences.onFound(event.workerId, event.payload)
        return this.#table.found(event.workerId, this.#nowMs)
      case 'connectFailed':
        return this.#table.stopAwaiting(event.workerId)
      case 'workerLinked':
        return this.#nodeLinked(event)
      case 'releasesConfirmed':
        return this.#absences.onKnown(event.workerId)
      case 'workerLeaving':
        workers.get(event.workerId)?.dismiss()
        return void this.#effects.push({ type: 'dismiss', workerId: event.workerId })
      case 'workerResized': {
        const worker = workers.get(event.workerId)
        if (worker !== undefined) [worker.slots, worker.isPaused] = [event.slots, event.isPaused]
        return this.#forgetStalls()
      }
      case 'workersDrained':
        this.#table.drained = event.workerIds
        return
      case 'workerUnlinked':
        for (const worker of this.#table.neighboursOf(event.workerId)) worker.linked = false
        return
      case 'workerAbsent':
        return this.#absences.onAbsent(event.workerId, event.isSuspected, this.#nowMs)
      case 'workerLapsed':
        return this.#absences.onLapsed(event.workerId, event.lapse, this.#nowMs)
      case 'workerGone':
        return this.#absences.onGone(event.workerId)
      case 'results':
        return this.#results(event)
      case 'recalled': {
        const worker = workers.get(event.workerId)
        if (worker !== undefined && worker.openRecalls > 0) worker.openRecalls--
        return
      }
      case 'resultsAwaited':
        for (const worker of workers.values()) {
          const { only } = event
          if (worker.isLazy && (only === undefined ? worker.inFlightCount > 0 : worker.has(...only)))
            this.#effects.push({ type: 'hurry', workerId: worker.workerId, only })
          if (only === undefined) worker.isLazy = false
        }
        return
      case 'waits':
        return this.#waits.change(event.workerId, event.waits, this.#nowMs)
      case 'recorded':
        return this.#recorded(event.zxid)
      case 'woke':
        return this.#check()
    }
  }

  #add(backlog: Backlog, lists: readonly Begun[]): void {
    const begunBy = new Set(lists.map(({ workerId }) => workerId))
    this.#agenda.add({ backlog, unableSinceMs: this.#table.aloneSinceMs, begunBy, stalled: undefined })
    this.#absences.onBacklog(backlog)
    for (const begun of lists) this.#awaitWorker(backlog, begun)
  }

  /** The worker keeps the tasks that an earlier leader has recorded, because it may still link. */
  #awaitWorker(backlog: Backlog, begun: Begun): void {
    const { workers } = this.#table
    const items = begun.items.filter(item => backlog.isUnknown(item))
    // Ignore the record of a linked worker. That worker has dropped its tasks, because it linked before this
    // backlog was added.
    if (items.length === 0 || workers.get(begun.workerId)?.linked === true) return
    const known = workers.get(begun.workerId)
    const worker = known?.incarnation === begun.incarnation ? known : WorkerLoad.missing(begun, this.#nowMs)
    for (const item of items) if (backlog.adopt(item, this.#nowMs)) hold(worker, backlog, item)
    for (const [index, atMs] of begun.starts ?? [])
      if (worker.begin(backlog.spec.id, index)) backlog.restoreStart?.(index, atMs)
    if (known === undefined) this.#table.add(worker)
    else if (known !== worker) this.#absences.lose([worker])
  }

  #changed(backlogId: string): void {
    const backlog = this.#agenda.touch(backlogId)?.backlog
    if (backlog?.state === 'cancelled') this.#dropEverywhere(backlogId)
    else if (backlog !== undefined) this.#recallIfPaused(backlog, this.#table.workers.values())
  }

  #recallIfPaused({ state, placement, spec }: Backlog, workers: Iterable<WorkerLoad>): void {
    if (state === 'paused' && placement.isMovable) this.#effects.push(...recallStrictly(workers, [spec.id]))
  }

  /** Tells the workers that the backlog has a limit. A queue can get its limit while its tasks run. */
  #tellLimit(backlogId: string, workers: Iterable<WorkerLoad>): void {
    if (this.#agenda.peek(backlogId)?.backlog.isLimited !== true) return
    for (const worker of workers)
      if (worker.linked && worker.hasTasksOf(backlogId))
        this.#effects.push({ type: 'limit', workerId: worker.workerId, backlogId })
  }

  #forget(backlogId: string): void {
    this.#table.precedence.forgetJob(backlogId)
    this.#commits.remove(backlogId)
    this.#agenda.remove(backlogId)
    this.#table.health.forgetBacklog(backlogId)
  }

  #dropEverywhere(backlogId: string): void {
    for (const worker of this.#table.workers.values()) {
      worker.removeBacklog(backlogId)
      // Tell workers without tasks in flight, too: they may keep results that will not be written now.
      if (worker.linked) this.#effects.push({ type: 'drop', workerId: worker.workerId, backlogId })
    }
  }

  /** Moves the tasks of absent workers, and reports backlogs that no node can run. */
  #check(): void {
    if (this.#nowMs < this.#checkedAtMs + WAKE_MS) return
    this.#checkedAtMs = this.#nowMs
    this.#absences.check(this.#nowMs)
    const workers = [...this.#table.workers.values()].filter(({ isAbsent }) => !isAbsent)
    if (this.#table.isBeginning(this.#nowMs) || workers.length === 0) return
    for (const entry of this.#agenda.ready) {
      followRename(entry, workers)
      const { spec } = entry.backlog
      const reason = stallOf(spec, workers)
      if (reason !== undefined && reason !== entry.stalled)
        this.#effects.push({ type: 'stalled', spec, reason })
      entry.stalled = reason
      if (asksForName(entry, workers, this.#nowMs))
        this.#effects.push({ type: 'askForName', backlogId: spec.id })
    }
  }

  /** Some worker may be able to run the tasks now. The next check finds the reasons that remain. */
  #forgetStalls(): void {
    const workers = [...this.#table.workers.values()]
    for (const entry of this.#agenda.ready)
      if (workers.some(worker => worker.canRun(entry.backlog.spec))) entry.stalled = undefined
  }

  /**
   * Adds a node and its pools. An absentee may bring attempts that an earlier leader has ended, so their
   * queues stay reserved until those attempts abort.
   */
  #nodeLinked(node: LinkedWorker): void {
    const { workerId, pools } = node
    const usesLimits = [node, ...(pools ?? [])].map(each => this.#workerLinked(each)).includes(true)
    if (pools !== undefined)
      for (const other of this.#table.neighboursOf(workerId))
        if (!other.linked) this.#absences.onGone(other.workerId)
    if (usesLimits && this.holdings.isAbsentee(workerId))
      this.#effects.push({ type: 'confirmReleases', workerId })
    else this.#absences.onKnown(workerId)
    this.#forgetStalls()
  }

  /** Returns whether the worker must drop tasks that count towards a limit. */
  #workerLinked({ held, pools: _pools, ...linked }: LinkedWorker): boolean {
    const { workerId, incarnation } = linked
    const { workers } = this.#table
    this.#table.stopAwaiting(workerId)
    if (workers.has(workerId) && workers.get(workerId)!.incarnation !== incarnation)
      this.#absences.onGone(workerId)
    const heldIndexes = new Map(
      held.map(({ backlogId, items }) => [backlogId, new Set(items.map(([index]) => index))]),
    )
    // The worker has returned these tasks, or they never arrived because the link broke.
    const unsent = this.#takeInFlight(workers.get(workerId)).filter(
      ([backlog, [index]]) => heldIndexes.get(backlog.spec.id)?.has(index) !== true,
    )
    for (const [backlog, item] of unsent.toReversed()) backlog.takeBack(item, workerId)
    const worker = new WorkerLoad(
      linked,
      this.#table.neighboursOf(workerId).find(each => each.missingSinceMs === undefined)?.node,
      demand => this.#table.precedence.applies(demand),
    )
    this.#table.add(worker)
    worker.linkedAtMs = this.#nowMs
    let usesLimits = false
    for (const { backlogId, items } of held) {
      const backlog = this.#wanted(backlogId, workerId)
      if (backlog === undefined) continue
      const unwanted: number[] = []
      for (const item of items) {
        const isElsewhere = this.#mayBeElsewhere(backlog, item, linked.wasGivenUp === true)
        if (!isElsewhere && backlog.adopt(item, this.#nowMs)) hold(worker, backlog, item)
        else unwanted.push(item[0])
      }
      usesLimits ||= unwanted.length > 0 && backlog.isLimited === true
      this.#release(workerId, backlogId, unwanted, { isLost: true, awaitsCommit: isQueued(backlog) })
      this.#recallIfPaused(backlog, [worker])
      this.#tellLimit(backlogId, [worker])
      // The next leader relies on the record of this node's tasks.
      if (worker.isSelf && backlog.spec.queue !== undefined) this.#shortenBegun(worker, backlog)
    }
    for (const backlog of new Set(unsent.map(([each]) => each))) this.#shortenBegun(worker, backlog)
    return usesLimits
  }

  /**
   * Whether the worker must drop this attempt, because another worker may run the task. Two attempts would
   * repeat each other's steps, or break an order or a limit. A job without a limit allows both, and the first
   * result wins.
   */
  #mayBeElsewhere(backlog: Backlog, item: Item, wasGivenUp: boolean): boolean {
    const { id, queue } = backlog.spec
    if (queue === undefined && backlog.isLimited !== true) return false
    if (!backlog.isExclusive(item)) return this.#table.isWithLinkedWorker(id, item[0])
    if (this.#table.isInFlight(id, item[0])) return true
    return wasGivenUp && !backlog.isAssigned(item[0]) && this.#absences.mayHideTasks(queue)
  }

  /** Returns the backlog if it still needs results. Otherwise, tells the worker to drop its tasks. */
  #wanted(backlogId: string, workerId: string): Backlog | undefined {
    const backlog = this.#agenda.touch(backlogId)?.backlog
    if (backlog !== undefined && backlog.state !== 'cancelled') return backlog
    return void this.#effects.push({
      type: 'drop',
      workerId,
      backlogId,
      isLost: backlog === undefined || undefined,
    })
  }

  /** Removes and returns the tasks that only this worker had. */
  #takeInFlight(worker: WorkerLoad | undefined): [Backlog, Item][] {
    return (worker?.takeAll() ?? []).flatMap(([backlogId, items]) => {
      const backlog = this.#agenda.touch(backlogId)?.backlog
      const own = items.filter(
        ([index]) => backlog?.isAssigned(index) && !this.#table.isInFlight(backlogId, index),
      )
      return own.map((item): [Backlog, Item] => [backlog!, item])
    })
  }

  #results({ workerId, backlogId, results }: DispatchEvent<Write> & { readonly type: 'results' }): void {
    const { workers, health } = this.#table
    const worker = workers.get(workerId)
    const backlog = this.#wanted(backlogId, workerId)
    if (backlog === undefined) return
    const isInFlight = (index: number): boolean => this.#table.isInFlight(backlogId, index)
    const from: Reporter = {
      workerId,
      codeVersion: worker?.codeVersion,
      reportsStarts: worker?.reportsStarts,
      isInFlight,
    }
    const unneeded: number[] = []
    let awaitsCommit: true | undefined
    const hasReturned = results.some(({ end }) => end === 'returned')
    // Settle returned tasks in reverse. A backlog puts each one near its front, so this keeps their order.
    for (const result of hasReturned ? results.toReversed() : results) {
      const { index, attempt, end } = result
      const isOwn = worker?.remove(backlogId, index) === true
      if (end === 'failed' && postponementOf(result) === undefined)
        health.failed(workerId, backlogId, index, this.#nowMs)
      else if (end === 'succeeded') health.succeeded(workerId, backlogId)
      const isLate = !isOwn && end !== 'returned' && this.#ignoresLate(backlog, [index, attempt])
      const fate = isLate ? 'release' : backlog.settle(result, from, this.#nowMs)
      if (fate === 'release' && (end !== 'returned' || isInterrupted(result)))
        awaitsCommit = isQueued(backlog)
      if (fate === 'release') unneeded.push(index)
      else if (fate === 'hold' && worker !== undefined) hold(worker, backlog, [index, attempt])
    }
    if (worker !== undefined) {
      worker.stalledChecks = 0
      worker.reportedAtMs = this.#nowMs
      if (!hasReturned) worker.progressAtMs = this.#nowMs
      if (!hasReturned) worker.isCongested = false
      else this.#shortenBegun(worker, backlog)
      if (hasReturned && !worker.hasTasksOf(backlogId)) this.#agenda.returnTurn(backlog.spec)
    }
    this.#release(workerId, backlogId, unneeded, { awaitsCommit })
  }

  /**
   * Whether to ignore a late result. It must not free a key or a limit while another worker may run the task.
   */
  #ignoresLate(backlog: Backlog, item: Item): boolean {
    if (isQueued(backlog)) return backlog.isExclusive(item)
    return this.#mayBeElsewhere(backlog, item, true)
  }

  /**
   * Records the tasks that the worker still has. With the old record, the next leader would count the other
   * tasks as lost.
   */
  #shortenBegun(worker: WorkerLoad, { spec }: Backlog): void {
    if (worker.isSelf || spec.hasOneAttempt || this.#agenda.peek(spec.id)!.begunBy.has(worker.workerId))
      this.#effects.push({ type: 'keepBegun', backlogId: spec.id, begun: worker.begunOf(spec.id) })
  }

  #release(
    workerId: string,
    backlogId: string,
    indexes: readonly number[],
    { isLost, awaitsCommit }: ReleaseOptions = {},
  ): void {
    if (indexes.length > 0)
      this.#effects.push({ type: 'release', workerId, backlogId, indexes, isLost, awaitsCommit })
  }

  #record(): void {
    const writes = this.#commits.begin(this.#nowMs)
    this.#agenda.update(this.#nowMs)
    if (writes.length > 0) this.#effects.push({ type: 'record', writes })
  }

  #recorded(zxid: bigint | undefined): void {
    for (const [backlogId, confirmation] of this.#commits.confirm(zxid)) {
      this.#confirm(backlogId, confirmation)
      if (confirmation.isOver) this.#forget(backlogId)
    }
  }

  /** Releases each result at every worker that has or had its task, and each failure at the worker that has reported it. */
  #confirm(backlogId: string, { results, failures }: Omit<Confirmation, 'isOver'>): void {
    const { workers } = this.#table
    const byWorker = new Map<string, number[]>()
    const tell = (workerId: string, index: number): unknown =>
      byWorker.get(workerId)?.push(index) ?? byWorker.set(workerId, [index])
    for (const { workerId, index } of results) tell(workerId, index)
    // A worker that has linked again reports its failure again.
    for (const { workerId, index } of failures)
      if (workers.get(workerId)?.has(backlogId, index) === false) tell(workerId, index)
    const cancelling = new Set<string>()
    for (const { index, workerId } of results) {
      for (const worker of this.#table.holdersOf(backlogId, index)) {
        worker.remove(backlogId, index)
        if (worker.workerId === workerId) continue
        if (workerId === '') tell(worker.workerId, index)
        else if (worker.linked) this.#release(worker.workerId, backlogId, [index], { isLost: true })
        if (workerId === '' && worker.linked) cancelling.add(worker.workerId)
      }
    }
    for (const [workerId, indexes] of byWorker)
      if (workers.get(workerId)?.linked === true) this.#release(workerId, backlogId, indexes)
    // Ask these workers for an answer, which proves that they have dropped the cancelled tasks.
    for (const workerId of cancelling)
      this.#effects.push({ type: 'recall', workerId, backlogIds: [], isStrict: true })
  }

  validate(): void {
    for (const { backlog } of this.#agenda.all()) {
      backlog.validate(index => this.#table.isInFlight(backlog.spec.id, index))
      const isListed = this.#agenda.ready.some(entry => entry.backlog === backlog)
      assert(
        isListed === backlog.readyCount(this.#nowMs) > 0,
        `the agenda knows whether ${backlog.spec.id} is ready`,
      )
    }
    this.#table.validate()
  }

  /** With `ready`, the state leaves out the backlogs whose tasks cannot start now, and they cost nothing. */
  inspect(which: 'all' | 'ready' = 'all'): DispatchState {
    const { workers, health } = this.#table
    const ready = new Set(this.#agenda.ready)
    return {
      backlogs: (which === 'all' ? this.#agenda.all() : this.#agenda.ready).map(entry => ({
        backlogId: entry.backlog.spec.id,
        queue: entry.backlog.spec.queue,
        ...entry.backlog.progress(),
        averageRunMs: entry.backlog.averageRunMs,
        stalled: ready.has(entry) ? entry.stalled : undefined,
      })),
      workers: [...workers.values()].map(({ workerId, inFlightCount }) => ({
        workerId,
        inFlight: inFlightCount,
      })),
      sickWorkers: [...workers.keys()].filter(workerId => health.isSick(workerId)),
    }
  }
}

type ReleaseOptions = Pick<
  Extract<DispatchEffect<never>, { readonly type: 'release' }>,
  'isLost' | 'awaitsCommit'
>

function isQueued({ spec }: Backlog): true | undefined {
  return spec.queue !== undefined || undefined
}

/** Notes an attempt that the worker already has, without a new assignment. */
function hold(worker: WorkerLoad, backlog: Backlog, item: Item): void {
  worker.put(backlog.spec, item, backlog.optionsOf(item[0]).priority ?? 0)
}
