import { deferred, mapPacked, MachineRunner, type Endpoint } from '@conclave/core'
import { batchesOf, LinkError } from '../base/link/link.ts'
import { poolIdOf, type HeldBacklogs, type JobName, type WorkerIntroduction } from '../base/link/messages.ts'
import type { RegisteredWorker } from '../base/members/presence.ts'
import type { Begun } from '../base/znodes/segment.ts'
import type { TermTokens } from '../base/znodes/term-tokens.ts'
import type { Assignment, DispatchEffect, DispatchEvent, LinkedWorker } from './dispatch-events.ts'
import { AbsenceView, type AbsenceSources } from './ownership/absence-view.ts'
import { DispatchMachine, type DispatchPorts, type DispatchState } from './dispatch-machine.ts'
import type { Holdings, StopRecord } from './ownership/holdings.ts'
import type { Lapse } from './ownership/worker-node.ts'
import { assignMessageOf, describeNode, describePool, type Description } from './links/translations.ts'
import type { Leases } from './leases/leases.ts'
import { OpenAborts } from './ownership/open-aborts.ts'
import { WorkerLinks, type WorkerLinksOptions, type WorkMessage } from './links/worker-links.ts'

/** How long a query waits for a worker to report its starts. A frozen worker delays only the first query. */
const REPORT_MS = 1_000
/** A frozen worker must not hold up a pause or a cancellation for longer than this. */
const RECALL_TIMEOUT_MS = 2_000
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
  readonly aborts: OpenAborts
  readonly holdings: Holdings
  readonly links: WorkerLinks
  readonly #options: DispatcherOptions<Write>
  readonly #machine: DispatchMachine<Write>
  readonly #runner: MachineRunner<DispatchEvent<Write>, DispatchEffect<Write>>

  constructor(options: DispatcherOptions<Write>) {
    this.#options = options
    this.#machine = new DispatchMachine(options)
    this.holdings = this.#machine.holdings
    this.#runner = new MachineRunner(this.#machine, options.platform.clock, {
      run: effect => this.#perform(effect),
      wakeEvent: (): DispatchEvent<Write> => ({ type: 'woke' }),
    })
    this.links = new WorkerLinks(options, {
      onConnectFailed: workerId => this.step({ type: 'connectFailed', workerId }),
      onLinked: (workerId, introduction) => this.#onLinked(workerId, introduction),
      onUnlinked: workerId => this.step({ type: 'workerUnlinked', workerId }),
      onAbsent: (workerId, isSuspected) => this.step({ type: 'workerAbsent', workerId, isSuspected }),
      onGone: workerId => this.#onGone(workerId),
      onMessage: (workerId, message, lines) => this.#onMessage(workerId, message, lines),
      onUnreachable: () => this.absences.onChange(),
    })
    this.absences = new AbsenceView({
      clock: options.platform.clock,
      logger: options.logger,
      holdings: this.holdings,
      links: this.links,
      leases: options.leases,
      publish: options.onUnreachable,
    })
    this.aborts = new OpenAborts(this.holdings, this.links)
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
    else if (this.holdings.isFinding)
      leases.step({ type: 'found', nodeId: workerId, incarnation: registered.presence.incarnation })
    this.step({ type: 'workerFound', workerId, registered })
    this.links.add(workerId, endpoint, registered?.presence)
  }

  /** Call this after `addWorker` for each worker in the registry. No task is assigned before this call. */
  foundAllWorkers(): void {
    this.#options.leases.step({ type: 'allFound' })
    this.step({ type: 'registryRead' })
    this.aborts.registry.resolve()
  }

  onLapse(nodeId: string, lapse: Lapse): void {
    this.#options.logger.log('warn', 'a lease of a worker has ended', {
      workerId: nodeId,
      longerLeases: lapse.except.join(', ') || undefined,
      hasGrace: lapse.hasGrace || undefined,
    })
    this.links.cut(nodeId)
    this.step({ type: 'workerLapsed', workerId: nodeId, lapse })
    this.aborts.onChange(nodeId)
    this.absences.onChange()
  }

  onSilence(workerId: string): void {
    this.step({ type: 'workerSilent', workerId, isSilent: this.#options.leases.holders.isSilent(workerId) })
    this.absences.onChange()
  }

  /** Stops assigning, and records the tasks of each worker. */
  async recordWorkers(): Promise<StopRecord> {
    this.step({ type: 'stopping' })
    await this.recalled(REPORT_MS)
    const owesAnswer = (workerId: string): boolean => this.links.channelTo(workerId)?.answer !== undefined
    const record = this.holdings.stopRecord(!this.aborts.isEmpty, owesAnswer)
    await Promise.all(
      record.lists.map(({ backlogId, begun }) => this.#options.store.keepBegun(backlogId, begun)),
    )
    return record
  }

  /** Resolves when each worker has answered its strict recalls so far, or has been silent for this long. */
  async recalled(timeoutMs: number = RECALL_TIMEOUT_MS): Promise<void> {
    const answers = this.holdings.workers.flatMap(({ workerId }) => {
      const channel = this.links.channelTo(workerId)
      return channel?.answer !== undefined && channel.silentMs < timeoutMs ? channel.answer : []
    })
    const timeout = deferred<void>()
    const timer = this.#options.platform.clock.setTimer(timeoutMs, () => timeout.resolve())
    await Promise.race([Promise.all(answers), timeout.promise])
    timer.cancel()
  }

  /** Resolves when the workers have said which queued tasks they have begun. */
  askForStarts(): Promise<void> {
    const { unreported } = this.holdings
    if (unreported.length > MAX_ASKED_WORKERS) return Promise.resolve()
    for (const channel of unreported.flatMap(workerId => this.links.channelTo(workerId) ?? []))
      if (channel.silentMs < REPORT_MS) channel.recallStrictly()
    return this.recalled(REPORT_MS)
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
    this.links.close()
    this.absences.close()
    this.#options.leases.close()
  }

  #onGone(nodeId: string): void {
    this.step({ type: 'workerGone', workerId: nodeId })
    this.#options.leases.step({ type: 'left', nodeId })
    this.aborts.onChange(nodeId)
  }

  #onLinked(nodeId: string, introduction: WorkerIntroduction): void {
    const node = this.#admit(nodeId, describeNode(nodeId, introduction), introduction.held)
    const pools = introduction.pools?.map(pool => this.#admit(nodeId, describePool(nodeId, pool), pool.held))
    const { holdsLease, incarnation } = introduction
    this.#options.leases.step({ type: holdsLease === true ? 'linked' : 'left', nodeId, incarnation })
    this.#link({ ...node, pools: pools ?? [] })
    this.aborts.onChange(nodeId)
  }

  /** Opens the channel to a node or to one of its pools. */
  #admit(nodeId: string, worker: Description, backlogs: HeldBacklogs): LinkedWorker {
    const { leaderId, workWhileLeading, leases } = this.#options
    const channel = this.links.openChannel(worker.workerId)
    const held = backlogs.flatMap(backlog => {
      if (!this.#isNamesake(backlog)) return { backlogId: backlog.jobId, items: backlog.items }
      channel.send({ type: 'drop', jobId: backlog.jobId })
      return []
    })
    if (worker.workerId !== nodeId) channel.send({ type: 'accepted' })
    const isSelf = nodeId === leaderId
    const isReserve = isSelf && workWhileLeading !== true
    return { ...worker, held, isSelf, isReserve, hasLapsed: leases.holders.wasGivenUp(nodeId) }
  }

  #link(worker: LinkedWorker): void {
    const { workerId, slots, codeVersion } = worker
    this.#options.logger.log('info', 'linked to a worker', { workerId, slots, codeVersion })
    this.step({ type: 'workerLinked', ...worker })
  }

  #closePool(workerId: string): void {
    this.links.closeChannel(workerId)
    this.step({ type: 'workerGone', workerId })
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
      const pool = describePool(nodeId, message.introduction)
      this.#closePool(pool.workerId)
      return this.#link(this.#admit(nodeId, pool, message.introduction.held))
    }
    const workerId = poolIdOf(nodeId, message.pool)
    const channel = this.links.channelTo(workerId)
    if (message.type === 'poolClosed') return this.#closePool(workerId)
    if (message.type === 'poolResized')
      return this.step({ type: 'workerResized', workerId, slots: message.slots, isPaused: message.isPaused })
    if (message.type === 'leaving') return this.step({ type: 'workerLeaving', workerId })
    if (message.type === 'recalled')
      return channel?.onRecalled() ? this.step({ type: 'recalled', workerId }) : undefined
    if (message.type === 'begun') return message.items.forEach(item => this.#machine.begin(workerId, item))
    if (message.type === 'stepPing')
      return void this.#options.queuesCommitted().then(() => {
        channel?.flushJournals()
        channel?.send({ type: 'stepPong' })
      })
    if (message.type === 'waits') return this.step({ type: 'waits', workerId, waits: message.waits })
    if (message.items.length !== lines.length) throw new LinkError(`${message.type} without their values`)
    if (message.type === 'steps' || message.type === 'progress') {
      for (const [i, index] of message.items.entries()) {
        if (!this.holdings.holds(workerId, message.jobId, index)) continue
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

  #perform(effect: DispatchEffect<Write>): void {
    const { store, logger, queuesCommitted } = this.#options
    const channel = 'workerId' in effect ? this.links.channelTo(effect.workerId) : undefined
    switch (effect.type) {
      case 'assign':
        return this.#assign(effect)
      case 'keepBegun': {
        const kept = store.keepBegun(effect.backlogId, effect.begun).catch(() => {})
        // Delay the worker's next messages until the record is durable. A leaving worker waits for its next
        // release, so it cannot leave while the record still lists returned tasks.
        return this.links.channelTo(effect.begun.workerId)?.waitFor(kept)
      }
      case 'release': {
        const { backlogId: jobId, indexes, isLost } = effect
        if (effect.awaitsCommit) channel?.waitFor(queuesCommitted())
        return channel?.send({ type: 'release', jobId, indexes, isLost })
      }
      case 'drop':
        // Wait for the commit first. The backlog may be unknown only because its last task has just ended,
        // and that end is not durable yet.
        if (effect.isLost) channel?.waitFor(queuesCommitted())
        return channel?.send({ type: 'drop', jobId: effect.backlogId, isLost: effect.isLost })
      case 'recall':
        if (effect.isStrict) return channel?.recallStrictly(effect.backlogIds)
        return channel?.send({ type: 'recall', jobIds: effect.backlogIds })
      case 'deadlock': {
        const { workerId, backlogId: jobId, index, reason } = effect
        logger.log('error', 'a task is in a deadlock', { workerId, jobId, index, reason })
        return channel?.send({ type: 'deadlock', jobId, index, reason })
      }
      case 'confirmReleases':
        return void this.aborts.confirm(effect.workerId).then(() => {
          if (channel?.isOpen) this.step({ type: 'releasesConfirmed', workerId: effect.workerId })
        })
      case 'limit':
        return channel?.send({ type: 'limit', jobId: effect.backlogId })
      case 'hurry':
        return channel?.send({ type: 'hurry', only: effect.only })
      case 'dismiss':
        return channel?.send({ type: effect.type })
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

  /** Sends tasks with their inputs. With `begun`, the worker gets them only when that is durable. */
  #assign(assignment: Assignment): void {
    const { store, tokens } = this.#options
    const { workerId, spec, items, begun } = assignment
    const channel = this.links.channelTo(workerId)
    if (channel === undefined) return
    channel.flushJournals()
    const assignedAt = assignment.hasDeadlines && this.links.momentOn(workerId)
    const indexes = mapPacked(items, ([index]) => index)
    const inputs = store.inputsOf(spec.id, indexes)
    const recorded = begun && Promise.all([inputs, store.keepBegun(spec.id, begun)]).then(([lines]) => lines)
    channel.waitFor(recorded ?? inputs, all => {
      const token = tokens.after(assignment.fencingToken ?? 0n)
      const fencingToken = token > tokens.first ? String(token) : undefined
      const stamps = { fencingToken, assignedAt, submittedAtMs: store.submittedAtMsOf(spec.id) }
      let sent = 0
      for (const lines of batchesOf(all, input => input.length)) {
        channel.write(assignMessageOf(assignment, [sent, sent + lines.length], stamps), lines)
        sent += lines.length
      }
    })
  }
}
