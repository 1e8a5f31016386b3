import { logAudit, MAX_TIMER_MS, type Timer } from '@conclave/core'
import type { QueueAbsences } from '../../dispatch/ownership/absence-view.ts'
import type { BacklogSpec, Holder } from '../../dispatch/backlog.ts'
import type { DispatchEvent } from '../../dispatch/dispatch-events.ts'
import type { AbortedAttempt } from '../../dispatch/ownership/holdings.ts'
import type { AbortProof } from '../../dispatch/ownership/open-aborts.ts'
import { endingOfJob } from '../../jobs/job-ending.ts'
import { beginRemoval } from '../../jobs/job-removal.ts'
import type { ServiceHandler, ServiceSender } from '../../base/link/worker-link.ts'
import type { Term } from '../../base/znodes/duty.ts'
import { HUB_NODE_ID } from '../../base/znodes/layout.ts'
import type { Begun } from '../../base/znodes/segment.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import type { StepRequests } from '../../base/tasks/step-request.ts'
import type { Ticket } from '../../base/tasks/task-id.ts'
import type { ShelfAccess } from '../admin/search/live-sources.ts'
import type { LogPosition } from '../state/commit-log.ts'
import type { Commit, QueueEffect } from '../state/effects.ts'
import { QueueMachine, type FoldLimits } from '../machine/queue-machine.ts'
import type { Fold } from '../ledger/fold.ts'
import type { Ledger } from '../ledger/ledger.ts'
import { Remover } from './admin/remover.ts'
import { Searches } from './admin/searches.ts'
import { Trimmer } from './admin/trimmer.ts'
import { Archivist } from './outcomes/archivist.ts'
import { ColdTasks } from './cold/cold-tasks.ts'
import { InboxReader } from './inbox-reader.ts'
import { releasePages } from './records/losses.ts'
import { OutcomeArchive } from './outcomes/outcome-archive.ts'
import { ProducerLinks } from './producer-links.ts'
import { Responder } from './admin/responder.ts'
import { QueueClock } from './records/queue-clock.ts'
import type { LedgerWriter } from './records/ledger-writer.ts'
import { ShelfCache } from './cold/shelf-cache.ts'
import { ShelfMover } from './cold/shelf-mover.ts'
import { ShelfReader } from './admin/shelf-reader.ts'
import type { ServiceContext } from './records/service-context.ts'
import { SkippingClock } from './records/skipping-clock.ts'
import { ValueOwners } from './unused-owners.ts'
import { UsagePublisher } from './usage-publisher.ts'

const RESOLVED = Promise.resolve()

/** What the queues need of the dispatcher. */
export interface QueueDispatch {
  step(event: DispatchEvent<never>): void
  /** Resolves when the workers have applied the pauses, limits and cancellations so far. */
  recalled(): Promise<void>
  /** Resolves when the workers have said which tasks they have begun. */
  askForStarts(): Promise<void>
  /** Why no node can run the tasks of each backlog. */
  stalls(): ReadonlyMap<string, string | undefined>
  readonly hasWorkerFor: (spec: BacklogSpec) => boolean
  /** See `BatchWaits`. */
  readonly isCrowdedOut: (spec: BacklogSpec) => boolean
  holderOf(backlogId: string, ticket: Ticket): Holder | undefined
  /** Whether the leader has yet to read the registry. `Reservations.update` follows. */
  isFindingWorkers(): boolean
  readonly absences: QueueAbsences
  readonly seatTimeoutMs: number | undefined
  /** See `OpenAborts`. */
  stopped(attempt: AbortedAttempt): Promise<AbortProof>
  /** See `DispatchMachine.foresee`. */
  foresee?(backlogId: string, tickets: readonly Ticket[]): Begun | undefined
  tellAttempt(news: Extract<QueueEffect, { type: 'news' }>): void
}

export interface QueueServiceOptions extends Pick<
  ServiceContext,
  'ledger' | 'objects' | 'onDamage' | 'signal'
> {
  readonly term: Term
  readonly store: LedgerWriter
  readonly dispatch: QueueDispatch
  readonly position: LogPosition
  /** What to add to this process's clock to get the servers' time. */
  readonly offsetMs: number
  /** The stored `Usage.serial`. */
  readonly inboxSerial?: number | undefined
  readonly foldLimits?: FoldLimits | undefined
  /** See `ShelfMoverOptions`. */
  readonly onReleased?: (path: string) => void
}

/** The loaded queues of one term. It performs the effects of their machine. */
export class QueueService {
  readonly machine: QueueMachine
  readonly #options: QueueServiceOptions
  readonly #archive: OutcomeArchive
  readonly #archivist: Archivist
  readonly #inbox: InboxReader
  readonly #usage: UsagePublisher
  readonly #links: ProducerLinks
  readonly #clock: QueueClock
  readonly #mover: ShelfMover
  readonly #trimmer: Trimmer
  /** The callers of `rewrite` that wait for the next fold, and for the running fold. */
  readonly #rewrites: (() => void)[] = []
  #folding: (() => void)[] = []
  #isFlushPlanned = false
  #stalls: ReturnType<QueueDispatch['stalls']> | undefined
  /** An effect for the dispatcher that waits until a commit is sent. No later effect may overtake it. */
  #news: QueueEffect | undefined
  #timer: Timer | undefined
  #timerAtMs = Infinity
  #maxAborts = Infinity

  constructor(options: QueueServiceOptions) {
    const { term, store, dispatch, ledger, position, foldLimits, signal } = options
    const { clock, random } = term.platform
    this.#options = options
    const time = new QueueClock(clock, options.offsetMs, ledger.atMs)
    this.#clock = time
    const onChange = (): void => this.flushSoon()
    const ports = {
      now: () => time.nowMs(),
      leadMs: () => time.leadMs,
      random: () => random.float(),
      stallOf: (backlogId: string) => this.#stallOf(backlogId),
      holderOf: (backlogId: string, ticket: Ticket) => dispatch.holderOf(backlogId, ticket),
      hasWorkerFor: dispatch.hasWorkerFor,
      absences: dispatch.absences,
      seatTimeoutMs: dispatch.seatTimeoutMs,
      awaitsRegistry: dispatch.isFindingWorkers(),
      whenStopped: (attempt: AbortedAttempt, then: (proof: AbortProof) => void) =>
        void dispatch.stopped(attempt).then(proof => (then(proof), onChange())),
      hasOwnServer: term.nodeId === HUB_NODE_ID,
      foresee: (backlogId: string, tickets: readonly Ticket[]) => dispatch.foresee?.(backlogId, tickets),
      onChange,
    }
    const machine = new QueueMachine(ledger, position, ports, foldLimits)
    this.machine = machine
    this.#archive = new OutcomeArchive(store, term, ledger.outcomePages, options.onDamage)
    const context = { ...options, machine, clock, flush: onChange, onFailure: term.onFailure }
    const whileStill: ShelfAccess['whileStill'] = work => this.#mover.inTurn(work)
    const parts = {
      ...context,
      whileStill,
      archive: this.#archive,
      cache: new ShelfCache(context, foldLimits?.shelves),
    }
    this.#mover = new ShelfMover(parts)
    const foldSoon = (): void => (machine.foldSoon(), onChange())
    this.#archivist = new Archivist({ ...parts, limits: foldLimits, now: ports.now, foldSoon })
    const shelves = new ShelfReader(parts)
    const cold = new ColdTasks(parts)
    const removing = { ...parts, cold, searches: new Searches(machine.searchState, this.#archive, shelves) }
    const remover = new Remover(removing)
    this.#trimmer = new Trimmer(removing, remover)
    const usage = new UsagePublisher(term, machine, signal)
    usage.serial = options.inboxSerial ?? 0
    this.#usage = usage
    const applied = async (): Promise<void> => {
      await this.durable()
      await Promise.all([dispatch.recalled(), usage.publish()])
    }
    this.#inbox = new InboxReader({ ...parts, usage, toQueueTime: ms => time.fromServerTime(ms), applied })
    const stalls = (): ReturnType<QueueDispatch['stalls']> => dispatch.stalls()
    this.#links = new ProducerLinks({
      ...parts,
      inbox: this.#inbox,
      responder: new Responder(machine, this.#archive, shelves, clock, signal),
      cold,
      remover,
      held: machine.held,
      askForStarts: () => dispatch.askForStarts(),
      recalled: () => this.durable().then(() => dispatch.recalled()),
      stalls,
      applied,
      owners: new ValueOwners({ ...parts, inspection: machine.inspection, inbox: this.#inbox }),
      onChange,
    })
    if (clock instanceof SkippingClock)
      clock.attach({
        outlook: count => machine.outlook(stalls(), { count, isCrowdedOut: dispatch.isCrowdedOut }),
        skip: ms => this.skip(ms),
        signal,
      })
    signal.addEventListener('abort', () => {
      this.#timer?.cancel()
      this.#links.close()
    })
  }

  /** Resolves when the dispatcher has the backlogs. Tasks wait for the inbox, which may contain a pause. */
  async start(): Promise<void> {
    this.machine.waitForInbox()
    this.#flush()
    await this.#inbox.catchUp()
    this.machine.allowStarts()
    this.#flush()
    this.#archivist.advance()
    this.#usage.publishSoon()
    this.#trimmer.consider(this.ledger.catalogue.queues.keys())
    this.#inbox.sweepProducers().catch(this.#options.term.onFailure)
  }

  accept(send: ServiceSender): ServiceHandler {
    return this.#links.accept(send)
  }

  inputsOf(tickets: readonly Ticket[]): readonly string[] | Promise<readonly string[]> {
    const { lines, isDurable } = this.machine.inputsOf(tickets)
    return isDurable ? lines : new Promise(resolve => this.#whenDurable(() => resolve(lines)))
  }

  keepBegun(backlogId: string, begun: Begun): Promise<void> {
    this.machine.keepBegun(backlogId, begun)
    return this.durable()
  }

  /**
   * Call this when a stopping hub has recorded the workers' tasks. That record misses a task which is cancelled later,
   * and which still counts towards a limit. So that commit and all later commits are not written.
   */
  sealLimits(): void {
    this.#maxAborts = this.machine.limitedAborts
  }

  recordSteps(workerId: string, ticket: Ticket, requests: string): void {
    this.machine.recordSteps(workerId, ticket, JSON.parse(requests) as StepRequests)
    this.flushSoon()
  }

  askParents(backlogId: string): void {
    this.machine.askParents(backlogId)
    this.flushSoon()
  }

  get ledger(): Ledger {
    return this.#options.ledger
  }

  /** Rewrites the manifest and these pages from memory. Resolves when the old records are deleted. */
  rewrite(pages: ReadonlySet<number>): Promise<void> {
    releasePages(this.#options.ledger, pages)
    this.machine.foldSoon()
    this.flushSoon()
    return new Promise(resolve => this.#rewrites.push(resolve))
  }

  /** Gives up the objects of outcomes that are damaged at these paths. The next fold makes that durable. */
  async dropOutcomes(paths: readonly string[]): Promise<void> {
    await this.#archivist.giveUp(new Set(paths))
  }

  /** See `ShelfMover.repair`. */
  repairShelves(lost: ReadonlySet<string>): void {
    this.#mover.repair(lost)
    this.flushSoon()
  }

  /** Moves the clock of the queues forward. Only tests do that. */
  skip(ms: number): void {
    this.#clock.skip(ms)
    this.#onTimer()
  }

  /** Performs the effects after the present callback, so that one socket read leads to one commit. */
  flushSoon(): void {
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    // `queueMicrotask` would create an async resource each time.
    void RESOLVED.then(() => this.#flush())
  }

  /** Resolves when the changes so far are durable, and their effects have happened. */
  durable(): Promise<void> {
    return new Promise(resolve => this.#whenDurable(resolve))
  }

  /** A list asks for each of its tasks, so the dispatcher's answer serves the whole callback. */
  #stallOf(backlogId: string): string | undefined {
    if (this.#stalls === undefined) void RESOLVED.then(() => (this.#stalls = undefined))
    return (this.#stalls ??= this.#options.dispatch.stalls()).get(backlogId)
  }

  #whenDurable(action: () => void): void {
    this.flushSoon()
    this.machine.whenDurable(action)
  }

  #flush(news?: QueueEffect): void {
    const { signal, term } = this.#options
    if (signal.aborted || this.#news !== undefined) return
    this.#isFlushPlanned = true
    try {
      if (news !== undefined) this.#perform(news)
      for (let effects; (effects = this.machine.takeEffects()).length > 0;) {
        if (effects[0]!.type === 'commit' && effects.at(-1)!.type === 'dispatch') this.#news = effects.pop()
        for (const effect of effects) this.#perform(effect)
        if (this.#news !== undefined) return process.nextTick(this.#afterWrite)
      }
    } catch (error) {
      // The ledger may be wrong now. The next term loads it again.
      return term.onFailure(error)
    }
    this.#isFlushPlanned = false
    this.#armTimer()
  }

  /** Runs after the client has sent the commit, so that the dispatcher works while the servers sync. */
  readonly #afterWrite = (): void => {
    const news = this.#news
    this.#news = undefined
    this.#flush(news)
  }

  #perform(effect: QueueEffect): void {
    const { store, dispatch, term } = this.#options
    switch (effect.type) {
      case 'commit':
        if (this.machine.limitedAborts > this.#maxAborts) return
        return void (
          effect.commit.needsServerTime ? this.#commitAndCompare(effect.commit) : store.commit(effect.commit)
        )
          .then(zxid => {
            this.machine.committed(zxid)
            this.#flush()
            this.#archivist.committed()
            this.#trimmer.consider(effect.commit.queues)
            this.#usage.publishSoon()
          })
          .catch(term.onFailure)
      case 'dispatch':
        return dispatch.step(effect.event)
      case 'tell':
        return this.#links.send(effect.link, effect.message, effect.lines)
      case 'news':
        return dispatch.tellAttempt(effect)
      case 'followJob':
        return void this.#followJob(effect).catch(term.onFailure)
      case 'removeJob':
        return void beginRemoval(term, effect.jobId).catch(term.onFailure)
      case 'audit':
        return logAudit(term.logger, effect.entry)
      case 'deferredRefused':
        return term.logger.log('warn', 'an event for a task in the store is refused', {
          reason: effect.reason,
        })
      case 'durable':
        return effect.resolve()
      case 'packed':
        this.#folding = this.#rewrites.splice(0)
        this.#archivist.packed()
        return this.#archive.add(effect.fold)
      case 'fold':
        return void this.#fold(effect.fold).catch(term.onFailure)
      case 'writeObject':
      case 'readObject':
      case 'removeObjects':
      case 'shelfLost':
      case 'loanLost':
        return this.#mover.perform(effect)
    }
  }

  /** Compares the clocks before the commit's tasks may start, in case somebody has set the servers' clock. */
  async #commitAndCompare(commit: Commit): Promise<bigint | undefined> {
    const { store, term, signal } = this.#options
    const sentAtMs = this.#clock.nowMs()
    const zxid = await store.commit(commit)
    const path = term.layout.queues.commit(commit.generation, commit.index)
    const stat = await untilAnswered(term.zk, () => term.zk.exists(path), signal)
    if (stat !== null && this.#clock.compare(stat.ctime, sentAtMs)) this.machine.moveFixedStarts()
    return zxid
  }

  async #followJob(job: Extract<QueueEffect, { type: 'followJob' }>): Promise<void> {
    const { term, signal } = this.#options
    this.machine.endJob(job.id, job.jobId, await endingOfJob(term, job, signal))
    this.flushSoon()
  }

  async #fold(fold: Fold): Promise<void> {
    const { store } = this.#options
    await store.writeFold(fold)
    this.#archive.written(fold)
    this.#archivist.written(fold)
    await store.removeReplaced(fold)
    for (const resolve of this.#folding.splice(0)) resolve()
    this.machine.folded()
    this.flushSoon()
  }

  /** A timer that fires too early costs less than a new timer after each commit. */
  #armTimer(): void {
    const { clock } = this.#options.term.platform
    const atMs = this.machine.wakeAtMs
    if (atMs >= this.#timerAtMs || this.#options.signal.aborted) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    const delayMs = Math.min(Math.max(0, atMs - this.#clock.nowMs()), MAX_TIMER_MS)
    this.#timer = clock.setTimer(delayMs, () => this.#onTimer())
  }

  /** The inbox may have an event that came before a timeout, or a change that came before a delay ended. */
  #onTimer(): void {
    const nowMs = this.#clock.nowMs()
    this.#timer?.cancel()
    if (this.machine.taskDueAtMs > nowMs) return this.#advance(nowMs)
    // No further timer is needed during the read.
    this.#timerAtMs = -Infinity
    this.#inbox
      .read()
      .then(() => this.#advance(nowMs))
      .catch(this.#options.term.onFailure)
  }

  #advance(untilMs: number): void {
    if (this.#options.signal.aborted) return
    this.#timer?.cancel()
    this.#timerAtMs = Infinity
    this.machine.advance(() => this.#options.dispatch.stalls(), untilMs)
    this.#flush()
  }
}
