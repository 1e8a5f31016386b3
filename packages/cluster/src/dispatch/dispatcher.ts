import { mapPacked, MachineRunner, type Endpoint } from '@conclave/core'
import { LinkError } from '../base/link/link.ts'
import {
  nodeIdOf,
  poolIdOf,
  type HeldBacklogs,
  type JobName,
  type LeaderMessage,
  type WorkerIntroduction,
} from '../base/link/messages.ts'
import type { RegisteredWorker } from '../base/members/presence.ts'
import type { Begun } from '../base/znodes/segment.ts'
import type { TermTokens } from '../base/znodes/term-tokens.ts'
import type { Assignment, DispatchEffect, DispatchEvent, LinkedWorker } from './dispatch-events.ts'
import { AbsenceView, type AbsenceSources } from './ownership/absence-view.ts'
import { sendAssignment, type AssignPorts } from './links/assign-messages.ts'
import { DispatchMachine, type DispatchPorts, type DispatchState } from './dispatch-machine.ts'
import type { AbortedAttempt, Holdings, StopRecord } from './ownership/holdings.ts'
import type { Lapse } from './ownership/worker-node.ts'
import { linkedNodeOf, linkedPoolOf, type Standing } from './links/introductions.ts'
import { JournalMail } from './links/journal-mail.ts'
import type { Leases } from './leases/leases.ts'
import { OpenAborts, type AbortProof } from './ownership/open-aborts.ts'
import { OpenRecalls } from './links/open-recalls.ts'
import { WorkerLinks, type WorkerLinksOptions, type WorkMessage } from './links/worker-links.ts'
import { WorkerOutbox } from './links/worker-outbox.ts'

/** How long a query waits for a worker to report its starts. A frozen worker delays only the first query. */
const REPORT_MS = 1_000
/** `askForStarts` asks at most this many workers. Beyond that, it relies on their own reports, which come within 200 ms. */
const MAX_ASKED_WORKERS = 64

/** Where the backlogs of a dispatcher are stored. The store handles its own errors before it rejects. */
export interface BacklogStore<Write> {
  /** Returns the inputs of these tasks as JSON texts. */
  inputsOf(backlogId: string, indexes: readonly number[]): readonly string[] | Promise<readonly string[]>
  /**
   * When a job was submitted. The id alone is ambiguous: an earlier job may have had it, or a job that a
   * restore has removed.
   */
  submittedAtMsOf(backlogId: string): number | undefined
  /** Records the tasks that a worker has. The lists of other workers remain. */
  keepBegun(backlogId: string, begun: Begun): Promise<void>
  /** Makes the writes durable in one fenced transaction. Resolves to its zxid if the writes contain failed attempts. */
  commit(writes: readonly Write[]): Promise<bigint | undefined>
}

export interface DispatcherOptions<Write> extends WorkerLinksOptions, DispatchPorts {
  readonly leases: Leases
  readonly store: BacklogStore<Write>
  readonly tokens: TermTokens
  /** A running attempt has begun steps. `requests` is the JSON of its `StepRequests`. */
  readonly onSteps: (workerId: string, index: number, requests: string) => void
  /** `progress` is the JSON of an `AttemptLog.progress`. */
  readonly onProgress: (index: number, progress: string) => void
  /** Resolves when the changes of the queues so far are durable, and `tellAttempt` has got the answers to all steps. */
  readonly queuesCommitted: () => Promise<void>
  /** No node has the file of this backlog's task, but another file has such a function. */
  readonly askForName?: (backlogId: string) => void
  /** See `JoinOptions.workWhileLeading`. Default `false`. */
  readonly workWhileLeading?: boolean | undefined
  readonly onUnreachable: AbsenceSources['publish']
}

/** Hands the tasks of backlogs to workers and has their results recorded, as the `DispatchMachine` decides. */
export class Dispatcher<Write> {
  readonly absences: AbsenceView
  readonly #options: DispatcherOptions<Write>
  readonly #machine: DispatchMachine<Write>
  readonly #runner: MachineRunner<DispatchEvent<Write>, DispatchEffect<Write>>
  readonly #links: WorkerLinks
  readonly #recalls: OpenRecalls
  readonly #outbox = new WorkerOutbox()
  /** Identifies the present link of each worker. Each new link gets a new object. */
  readonly #linkIds = new Map<string, object>()
  readonly #news = new JournalMail((workerId, message, lines) =>
    this.#outbox.post(workerId, () => this.#links.sendSoon(workerId, message, lines)),
  )

  readonly #aborts: OpenAborts
  readonly #assignPorts: AssignPorts

  constructor(options: DispatcherOptions<Write>) {
    this.#options = options
    this.#recalls = new OpenRecalls(options.platform.clock)
    this.#machine = new DispatchMachine(options)
    this.#runner = new MachineRunner<DispatchEvent<Write>, DispatchEffect<Write>>(
      this.#machine,
      options.platform.clock,
      {
        run: effect => this.#perform(effect),
        wakeEvent: () => ({ type: 'woke' }),
      },
    )

    this.#links = new WorkerLinks(options, {
      onConnectFailed: workerId => this.step({ type: 'connectFailed', workerId }),
      onLinked: (workerId, introduction) => this.#onLinked(workerId, introduction),
      onUnlinked: workerId => this.#lose('workerUnlinked', workerId),
      onAbsent: (workerId, isSuspected) => this.step({ type: 'workerAbsent', workerId, isSuspected }),
      onGone: workerId => this.#onGone(workerId),
      onMessage: (workerId, message, lines) => this.#onMessage(workerId, message, lines),
      onUnreachable: () => this.absences.onChange(),
    })
    this.absences = new AbsenceView({
      clock: options.platform.clock,
      logger: options.logger,
      holdings: this.#machine.holdings,
      links: this.#links,
      leases: options.leases,
      publish: options.onUnreachable,
    })
    this.#assignPorts = {
      tokens: options.tokens,
      submittedAtMsOf: backlogId => options.store.submittedAtMsOf(backlogId),
      send: (workerId, message, lines) => this.#links.send(workerId, message, lines),
    }
    this.#aborts = new OpenAborts({
      holdings: this.holdings,
      isGone: nodeId => this.#links.isGone(nodeId),
      linkOf: nodeId => this.#linkIds.get(nodeId),
      ask: (nodeId, holder) => this.#tellAbort(nodeId, holder),
    })
  }

  step(event: DispatchEvent<Write>): void {
    this.#runner.step(event)
  }

  /** The queues are loaded. `isRecorded`: the earlier leader has recorded all queued tasks that workers have. */
  start(isRecorded: boolean): void {
    this.#options.leases.start()
    this.step({ type: 'registryAwaited', isRecorded })
  }

  /** Add workers only after `start`, because a worker drops the tasks of unknown backlogs. */
  addWorker(workerId: string, endpoint: Endpoint, registered?: RegisteredWorker): void {
    const { leases } = this.#options
    if (registered?.presence.holdsLease !== true) leases.step({ type: 'left', nodeId: workerId })
    else if (this.holdings.isFinding) leases.step({ type: 'found', nodeId: workerId })
    this.step({ type: 'workerFound', workerId, registered })
    this.#links.add(workerId, endpoint, registered?.presence)
  }

  /** Call this after `addWorker` for each worker in the registry. No task is assigned before this call. */
  foundAllWorkers(): void {
    this.#options.leases.step({ type: 'allFound' })
    this.step({ type: 'registryRead' })
    this.#aborts.onChange()
  }

  removeWorker(workerId: string): void {
    this.#links.remove(workerId)
  }

  onLapse(nodeId: string, lapse: Lapse): void {
    this.#options.logger.log('warn', 'a lease of a worker has ended', {
      workerId: nodeId,
      longerLeases: lapse.except.join(', ') || undefined,
      hasGrace: lapse.hasGrace || undefined,
    })
    this.#links.cut(nodeId)
    this.step({ type: 'workerLapsed', workerId: nodeId, lapse })
    this.#aborts.onChange()
    this.absences.onChange()
  }

  onSilence(workerId: string): void {
    this.step({ type: 'workerSilent', workerId, isSilent: this.#options.leases.holders.isSilent(workerId) })
    this.absences.onChange()
  }

  /** Stops assigning, and records the tasks of each worker. */
  async recordWorkers(): Promise<StopRecord> {
    this.step({ type: 'stopping' })
    await this.#recalls.confirmed(REPORT_MS)
    const record = this.holdings.stopRecord(!this.#aborts.isEmpty, workerId => this.#recalls.isOpen(workerId))
    await Promise.all(
      record.lists.map(({ backlogId, begun }) => this.#options.store.keepBegun(backlogId, begun)),
    )
    return record
  }

  /** Sends entries of its journal to a running attempt. */
  tellAttempt(
    workerId: string,
    { backlogId, index }: { backlogId: string; index: number },
    entries: string,
  ): void {
    this.#news.add({ workerId, backlogId, index, entries })
  }

  /** Resolves when the workers have confirmed the strict recalls so far. */
  recalled(): Promise<void> {
    return this.#recalls.confirmed()
  }

  /** Resolves when the workers have said which queued tasks they have begun. */
  askForStarts(): Promise<void> {
    const { unreported } = this.#machine.holdings
    if (unreported.length > MAX_ASKED_WORKERS) return Promise.resolve()
    for (const workerId of unreported)
      if (this.#recalls.silentMs(workerId) < REPORT_MS)
        this.#perform({ type: 'recall', workerId, backlogIds: [], isStrict: true })
    return this.#recalls.confirmed(REPORT_MS)
  }

  isLinked(workerId: string): boolean {
    return this.#links.isLinked(workerId)
  }

  get holdings(): Holdings {
    return this.#machine.holdings
  }

  /** See `OpenAborts`. */
  stopped(attempt: AbortedAttempt): Promise<AbortProof> {
    return this.#aborts.stopped(attempt)
  }

  /** See `DispatchMachine.foresee`. */
  foresee(backlogId: string, indexes: readonly number[]): Begun | undefined {
    return this.#machine.foresee(backlogId, indexes, this.#options.platform.clock.nowMs())
  }

  inspect(which?: 'all' | 'ready'): DispatchState {
    return this.#machine.inspect(which)
  }

  close(): void {
    this.#runner.close()
    this.#recalls.close()
    this.#links.close()
    this.absences.close()
    this.#options.leases.close()
  }

  #lose(type: 'workerUnlinked' | 'workerGone', workerId: string): void {
    for (const id of this.#linkIds.keys())
      if (id === workerId || nodeIdOf(id) === workerId) this.#linkIds.delete(id)
    this.#outbox.drop(workerId)
    this.#recalls.drop(workerId)
    this.step({ type, workerId })
  }

  #onGone(nodeId: string): void {
    this.#lose('workerGone', nodeId)
    this.#options.leases.step({ type: 'left', nodeId })
    this.#aborts.onChange()
  }

  /**
   * Tells the node of an abort, and sends a recall behind it. A node handles its messages in order, so its
   * answer to the recall proves the abort.
   */
  #tellAbort(nodeId: string, holder: AbortedAttempt['holder']): Promise<unknown> {
    const workerIds = [...this.#linkIds.keys()].filter(
      id => id === holder?.workerId || (holder === undefined && nodeIdOf(id) === nodeId),
    )
    return Promise.all(
      workerIds.map(workerId => {
        if (holder !== undefined)
          this.#perform({ type: 'release', workerId, backlogId: holder.backlogId, indexes: [holder.index] })
        this.#perform({ type: 'recall', workerId, backlogIds: [], isStrict: true })
        return this.#recalls.answerOf(workerId)
      }),
    )
  }

  #standingOf(nodeId: string): Standing {
    const { leaderId, workWhileLeading, leases } = this.#options
    const isSelf = nodeId === leaderId
    return {
      isSelf,
      isReserve: isSelf && workWhileLeading !== true,
      hasLapsed: leases.holders.wasGivenUp(nodeId),
    }
  }

  #onLinked(nodeId: string, introduction: WorkerIntroduction): void {
    const present = (workerId: string, backlogs: HeldBacklogs): HeldBacklogs =>
      backlogs.filter(backlog => {
        if (!this.#isNamesake(backlog)) return true
        this.#send(workerId, { type: 'drop', jobId: backlog.jobId })
        return false
      })
    const held = present(nodeId, introduction.held)
    const pools = introduction.pools?.map(pool => ({
      ...pool,
      held: present(poolIdOf(nodeId, pool.name), pool.held),
    }))
    const node = linkedNodeOf(nodeId, { ...introduction, held, pools }, this.#standingOf(nodeId))
    this.#options.leases.step({ type: introduction.holdsLease === true ? 'linked' : 'left', nodeId })
    this.#link(node, node.pools!)
    this.#aborts.onChange()
  }

  #link(worker: LinkedWorker, pools: readonly LinkedWorker[]): void {
    const { workerId, slots, codeVersion } = worker
    this.#options.logger.log('info', 'linked to a worker', { workerId, slots, codeVersion })
    for (const each of [worker, ...pools]) this.#linkIds.set(each.workerId, {})
    for (const pool of pools) this.#send(pool.workerId, { type: 'accepted' })
    this.step({ type: 'workerLinked', ...worker })
  }

  /** Whether the worker refers to an earlier job that had the same id as a current job. */
  #isNamesake({ jobId, submittedAtMs }: JobName): boolean {
    return (
      submittedAtMs !== undefined &&
      submittedAtMs !== (this.#options.store.submittedAtMsOf(jobId) ?? submittedAtMs)
    )
  }

  #onMessage(nodeId: string, message: WorkMessage, lines: readonly string[]): void {
    if (message.type === 'poolOpened') {
      const pool = linkedPoolOf(nodeId, message.introduction, this.#standingOf(nodeId))
      this.#lose('workerGone', pool.workerId)
      return this.#link(pool, [pool])
    }
    const workerId = poolIdOf(nodeId, message.pool)
    if (message.type === 'poolClosed') return this.#lose('workerGone', workerId)
    if (message.type === 'poolResized')
      return this.step({ type: 'workerResized', workerId, slots: message.slots, isPaused: message.isPaused })
    if (message.type === 'leaving') return this.step({ type: 'workerLeaving', workerId })
    if (message.type === 'recalled')
      return this.#recalls.confirm(workerId) ? this.step({ type: 'recalled', workerId }) : undefined
    if (message.type === 'begun') return message.items.forEach(item => this.#machine.begin(workerId, item))
    if (message.type === 'stepPing') return this.#answerPing(workerId)
    if (message.type === 'waits') return this.step({ type: 'waits', workerId, waits: message.waits })
    if (message.items.length !== lines.length) throw new LinkError(`${message.type} without their values`)
    if (message.type === 'steps' || message.type === 'progress') {
      for (const [i, index] of message.items.entries()) {
        if (!this.#machine.holdings.holds(workerId, message.jobId, index)) continue
        this.#machine.begin(workerId, [message.jobId, index, 0])
        if (message.type === 'progress') this.#options.onProgress(index, lines[i]!)
        else this.#options.onSteps(workerId, index, lines[i]!)
      }
      return
    }
    if (this.#isNamesake(message)) return
    const results = mapPacked(message.items, ([index, attempt, end, runMs, log], i) => ({
      index,
      attempt,
      end,
      runMs,
      json: lines[i]!,
      log,
    }))
    this.step({ type: 'results', workerId, backlogId: message.jobId, results, hasMore: message.hasMore })
  }

  /** Answers a ping only on the link that brought it. A worker repeats its pings on each new link. */
  #answerPing(workerId: string): void {
    const link = this.#linkIds.get(workerId)
    void this.#options.queuesCommitted().then(() => {
      this.#news.flush()
      if (this.#linkIds.get(workerId) === link) this.#send(workerId, { type: 'stepPong' })
    })
  }

  #perform(effect: DispatchEffect<Write>): void {
    const { store, logger } = this.#options
    switch (effect.type) {
      case 'assign':
        return this.#assign(effect)
      case 'keepBegun':
        // Delay the worker's next messages until the record is durable. A leaving worker waits for its next
        // release, so it cannot leave while the record still lists returned tasks.
        return this.#outbox.postWhen(
          effect.begun.workerId,
          store.keepBegun(effect.backlogId, effect.begun),
          () => {},
        )
      case 'release': {
        const { workerId, backlogId: jobId, indexes, isLost } = effect
        if (effect.awaitsCommit) this.#awaitCommit(workerId)
        return this.#outbox.post(workerId, () =>
          this.#links.sendLazily(workerId, { type: 'release', jobId, indexes, isLost }),
        )
      }
      case 'drop':
        // Wait for the commit first. The backlog may be unknown only because its last task has just ended,
        // and that end is not durable yet.
        if (effect.isLost) this.#awaitCommit(effect.workerId)
        return this.#send(effect.workerId, { type: 'drop', jobId: effect.backlogId, isLost: effect.isLost })
      case 'recall':
        if (effect.isStrict) this.#recalls.add(effect.workerId, effect.backlogIds.length > 0)
        return this.#send(effect.workerId, {
          type: 'recall',
          jobIds: effect.backlogIds,
          isStrict: effect.isStrict,
        })
      case 'deadlock': {
        const { workerId, backlogId: jobId, index, reason } = effect
        logger.log('error', 'a task is in a deadlock', { workerId, jobId, index, reason })
        return this.#send(workerId, { type: 'deadlock', jobId, index, reason })
      }
      case 'confirmReleases': {
        const { workerId } = effect
        const link = this.#linkIds.get(workerId)
        return void this.#tellAbort(workerId, undefined).then(() => {
          if (this.#linkIds.get(workerId) === link) this.step({ type: 'releasesConfirmed', workerId })
        })
      }
      case 'limit':
        return this.#send(effect.workerId, { type: 'limit', jobId: effect.backlogId })
      case 'hurry':
        return this.#send(effect.workerId, { type: 'hurry', only: effect.only })
      case 'dismiss':
        return this.#send(effect.workerId, { type: effect.type })
      case 'askForName':
        return this.#options.askForName?.(effect.backlogId)
      case 'stalled':
        return logger.log('warn', 'tasks wait for a node', {
          ...effect.spec.logFields,
          reason: effect.reason,
        })
      case 'record':
        return void store.commit(effect.writes).then(
          zxid => this.step({ type: 'recorded', zxid }),
          () => {},
        )
    }
  }

  /** The next messages to this worker wait until the ends of queued tasks so far are durable. */
  #awaitCommit(workerId: string): void {
    this.#outbox.postWhen(workerId, this.#options.queuesCommitted(), () => {})
  }

  #send(workerId: string, message: LeaderMessage): void {
    this.#outbox.post(workerId, () => this.#links.send(workerId, message))
  }

  /** Sends tasks with their inputs. With `begun`, the worker gets them only when that is durable. */
  #assign(assignment: Assignment): void {
    const { store } = this.#options
    const { workerId, spec, items, begun } = assignment
    this.#news.flush()
    const assignedAt = assignment.hasDeadlines && this.#links.momentOn(workerId)
    const inputs = store.inputsOf(
      spec.id,
      mapPacked(items, ([index]) => index),
    )
    const send = (lines: readonly string[]): void =>
      sendAssignment(this.#assignPorts, assignment, lines, assignedAt)
    if (begun === undefined)
      return inputs instanceof Promise
        ? this.#outbox.postWhen(workerId, inputs, send)
        : this.#outbox.post(workerId, () => send(inputs))
    const ready = Promise.all([inputs, begun && store.keepBegun(spec.id, begun)])
    this.#outbox.postWhen(workerId, ready, ([lines]) => send(lines))
  }
}
