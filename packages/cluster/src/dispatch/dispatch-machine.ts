import { assert, type Machine } from '@conclave/core'
import type { BegunItem } from '../base/link/messages.ts'
import type { ModuleClaims } from '../base/members/module-claims.ts'
import type { Begun } from '../base/znodes/segment.ts'
import { isInterrupted } from '../base/tasks/outcome.ts'
import { postponementOf } from '../base/tasks/retry-later.ts'
import { Ownership, type OwnershipPorts } from './ownership/ownership.ts'
import { Adoptions, hold, isQueued } from './ownership/adoptions.ts'
import { Agenda, type Entry } from './agenda.ts'
import { SELF_AFTER_MS, stallOf } from './assignment/suitability.ts'
import type { Backlog, Reporter } from './backlog.ts'
import type { DispatchEffect, DispatchEvent } from './dispatch-events.ts'
import { ownWorkerFor } from './assignment/foresight.ts'
import { GroupCommit } from './group-commit.ts'
import { Holdings } from './ownership/holdings.ts'
import { Recalls, recallStrictly } from './assignment/recalls.ts'
import { asksForName, followRename } from './renames.ts'
import { WorkerTable } from './worker-table.ts'
import { assignTasks } from './assignment/round.ts'
import { WaitKeeper } from './waits/wait-keeper.ts'
import type { NeedsOfTask } from './waits/waits.ts'
import type { WorkerLoad } from './worker-load.ts'
import { WorkerNotices } from './worker-notices.ts'

/** How often the leader checks timeouts such as `SELF_AFTER_MS`. */
const WAKE_MS = SELF_AFTER_MS / 2
/** Up to this many workers, each event is followed by its own round of assignments. */
const MAX_EAGER_WORKERS = 64
/**
 * The pause between two rounds in a larger cluster. It grows with the workers, so that rounds take the same
 * share of the leader's time at any size.
 */
const ROUND_PAUSE_MS_PER_WORKER = 0.01

export interface DispatchPorts extends Partial<Pick<OwnershipPorts, 'reserveFor' | 'isStandIn'>> {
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
  readonly #notices = new WorkerNotices(this.#agenda, this.#table, effect => this.#effects.push(effect))
  readonly #adoptions: Adoptions
  readonly #waits: WaitKeeper
  readonly #ownership: Ownership
  readonly #storeClaims: DispatchPorts['storeClaims']
  #foreseen: { readonly entry: Entry; readonly worker: WorkerLoad } | undefined
  #checkedAtMs = -Infinity
  #nextRoundAtMs = -Infinity
  /** An event has come during the pause between two rounds, so a round must follow the pause. */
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
    this.#ownership = new Ownership(this.#agenda, this.#table, {
      reserveFor,
      isStandIn,
      onSpared: (worker, backlog) => this.#notices.shortenBegun(worker, backlog),
    })
    this.#adoptions = new Adoptions(this.#agenda, this.#table, this.#ownership, this.#notices)
    this.holdings = new Holdings(this.#agenda, this.#table, this.#ownership)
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
    // Do not ask `needsCheck` while a round is owed, because it looks at all workers.
    this.#isIdle =
      !this.#isRoundOwed &&
      this.#agenda.ready.length === 0 &&
      !this.#waits.isNeeded &&
      !this.#ownership.needsCheck
    return this.#effects
  }

  /** Assigns and recalls tasks. Its cost grows with the number of workers. */
  #visitWorkers(nowMs: number): void {
    const { size } = this.#table.workers
    if (size > MAX_EAGER_WORKERS) this.#nextRoundAtMs = nowMs + size * ROUND_PAUSE_MS_PER_WORKER
    const usable = this.#table.usable(nowMs)
    const canAssign = !this.#table.isIncomplete(nowMs) && !this.#commits.isCongested && !this.#isStopping
    if (canAssign) this.#ownership.reserve(nowMs)
    if (canAssign && this.#agenda.ready.length > 0) {
      this.#effects = this.#effects.concat(assignTasks(this.#agenda, usable, nowMs))
      this.#agenda.update(nowMs)
      this.#record()
    }
    if (canAssign && this.#waits.isNeeded) this.#effects.push(...this.#waits.step(usable, nowMs))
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
      this.#notices.shortenBegun(worker, entry.backlog)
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
          this.#notices.confirm(backlogId, { results, failures: [] })
        return
      case 'backlogsRestricted':
        return this.#restrict(event.backlogIds)
      case 'backlogRenamed': {
        const entry = this.#agenda.peek(event.backlogId)
        if (entry === undefined || entry.backlog.spec.task === event.task) return
        entry.otherName = event.task
        return followRename(entry, [...workers.values()])
      }
      case 'backlogRemoved':
        this.#forget(event.backlogId)
        return this.#notices.dropEverywhere(event.backlogId)
      case 'claimsLoaded':
        return
      case 'registryAwaited':
        this.#table.isFinding = true
        this.#table.isRecorded = event.isRecorded === true
        return
      case 'registryRead': {
        const hasJobs = this.#agenda.all().some(({ backlog }) => backlog.spec.queue === undefined)
        this.#table.foundAll(this.#nowMs, this.#table.isRecorded && !hasJobs)
        return this.#ownership.onAllFound()
      }
      case 'stopping':
        return this.#stop()
      case 'workerFound':
        this.#ownership.onFound(event.workerId, event.registered, this.#nowMs)
        return this.#table.found(event.workerId, this.#nowMs)
      case 'connectFailed':
        return this.#table.stopAwaiting(event.workerId)
      case 'workerLinked':
        if (this.#adoptions.onLinked(event, this.#nowMs))
          this.#effects.push({ type: 'confirmReleases', workerId: event.workerId })
        return this.#forgetStalls(event.workerId)
      case 'releasesConfirmed':
        return this.#ownership.onKnown(event.workerId)
      case 'workerLeaving':
        workers.get(event.workerId)?.dismiss()
        return void this.#effects.push({ type: 'dismiss', workerId: event.workerId })
      case 'workerResized': {
        const worker = workers.get(event.workerId)
        if (worker !== undefined) [worker.slots, worker.isPaused] = [event.slots, event.isPaused]
        return this.#forgetStalls(event.workerId)
      }
      case 'workersDrained':
        this.#table.drained = event.workerIds
        return
      case 'workerSilent':
        return this.#ownership.onSilence(event.workerId, event.isSilent)
      case 'workerUnlinked':
        return this.#ownership.onUnlinked(event.workerId)
      case 'workerAbsent':
        return this.#ownership.onAbsent(event.workerId, event.isSuspected, this.#nowMs)
      case 'workerLapsed':
        return this.#ownership.onLapsed(event.workerId, event.lapse, this.#nowMs)
      case 'workerGone':
        return this.#ownership.onGone(event.workerId)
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
    this.#ownership.onBacklog(backlog)
    for (const begun of lists) this.#adoptions.awaitWorker(backlog, begun, this.#nowMs)
  }

  #changed(backlogId: string): void {
    const backlog = this.#agenda.touch(backlogId)?.backlog
    if (backlog?.state === 'cancelled') this.#notices.dropEverywhere(backlogId)
    else if (backlog !== undefined) this.#notices.recallIfPaused(backlog, this.#table.workers.values())
  }

  #forget(backlogId: string): void {
    this.#table.precedence.forgetJob(backlogId)
    this.#commits.remove(backlogId)
    this.#agenda.remove(backlogId)
    this.#table.health.forgetBacklog(backlogId)
  }

  /** Moves the tasks of absent workers, and reports backlogs that no node can run. */
  #check(): void {
    if (this.#nowMs < this.#checkedAtMs + WAKE_MS) return
    this.#checkedAtMs = this.#nowMs
    this.#ownership.check(this.#nowMs)
    const workers = [...this.#table.workers.values()].filter(({ node }) => !node.isAbsent)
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

  /** Clears `stalled` for the backlogs that this worker's node can run. The next check updates the other backlogs. */
  #forgetStalls(workerId: string): void {
    const workers = this.#table.neighboursOf(workerId)
    for (const entry of this.#agenda.ready)
      if (workers.some(worker => worker.canRun(entry.backlog.spec))) entry.stalled = undefined
  }

  #restrict(backlogIds: readonly string[]): void {
    const { workers } = this.#table
    for (const backlogId of backlogIds) this.#notices.tellLimit(backlogId, workers.values())
    this.#effects.push(...recallStrictly(workers.values(), backlogIds))
  }

  #stop(): void {
    const lists = this.holdings.guardedTasks()
    this.#isStopping = true
    // Keep the records of these workers current, because a closing worker may still return tasks.
    for (const { backlogId, begun } of lists) this.#agenda.peek(backlogId)?.begunBy.add(begun.workerId)
    this.#restrict([...new Set(lists.map(({ backlogId }) => backlogId))])
  }

  #results({ workerId, backlogId, results }: DispatchEvent<Write> & { readonly type: 'results' }): void {
    const { workers, health } = this.#table
    const worker = workers.get(workerId)
    const backlog = this.#notices.wanted(backlogId, workerId)
    if (backlog === undefined) return
    const isInFlight = (index: number): boolean => this.#table.isInFlight(backlogId, index)
    const from: Reporter = {
      workerId,
      codeVersion: worker?.codeVersion,
      isInFlight,
    }
    const unneeded: number[] = []
    let awaitsCommit: true | undefined
    const hasReturned = results.some(({ end }) => end === 'returned')
    // Settle returned tasks in reverse. A backlog puts each one near its front, so this keeps their order.
    for (const result of hasReturned ? results.toReversed() : results) {
      const { index, attempt, end } = result
      const isOwn = worker?.remove(backlogId, index) === true
      if (end === 'failed' && postponementOf(result) === undefined) {
        health.failed(workerId, backlogId, index, this.#nowMs)
        if (worker !== undefined) worker.failedAtMs = this.#nowMs
      } else if (end === 'succeeded') health.succeeded(workerId, backlogId)
      const isLate = !isOwn && end !== 'returned' && this.#adoptions.ignoresLate(backlog, [index, attempt])
      const fate = isLate ? 'release' : backlog.settle(result, from, this.#nowMs)
      if (fate === 'release' && (end !== 'returned' || isInterrupted(result)))
        awaitsCommit = isQueued(backlog)
      if (fate === 'release') unneeded.push(index)
      else if (fate === 'hold' && worker !== undefined) hold(worker, backlog, [index, attempt])
    }
    if (worker !== undefined) {
      worker.stalledChecks = 0
      worker.reportedAtMs = this.#nowMs
      if (hasReturned) {
        this.#notices.shortenBegun(worker, backlog)
        if (!worker.hasTasksOf(backlogId)) this.#agenda.returnTurn(backlog.spec)
      } else {
        worker.progressAtMs = this.#nowMs
        worker.isCongested = false
        this.#ownership.onFinished(worker, results.length, this.#nowMs)
      }
    }
    this.#notices.release(workerId, backlogId, unneeded, { awaitsCommit })
  }

  #record(): void {
    const writes = this.#commits.begin(this.#nowMs)
    this.#agenda.update(this.#nowMs)
    if (writes.length > 0) this.#effects.push({ type: 'record', writes })
  }

  #recorded(zxid: bigint | undefined): void {
    for (const [backlogId, confirmation] of this.#commits.confirm(zxid)) {
      this.#notices.confirm(backlogId, confirmation)
      if (confirmation.isOver) this.#forget(backlogId)
    }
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
