import { uuid, withFields, type Logger, type Platform, type Timer } from '@conclave/core'
import { hasAgent, tellAgent } from '../../fleet/agent/agent-channel.ts'
import { ownHostProcess } from '../../base/death/local-witness.ts'
import type { HostProcess, SharedSession } from '../../base/members/member-process.ts'
import { CallServer, MIN_CALL_SLOTS } from '../../calls/call-server.ts'
import {
  LENT_DEPTH,
  poolIdOf,
  type LeaderMessage,
  type WorkerIntroduction,
} from '../../base/link/messages.ts'
import { momentOf } from '../../base/link/moment.ts'
import type { LeaderHello, WorkerLink } from '../../base/link/worker-link.ts'
import { RecentLogs } from '../../run/recent-logs.ts'
import { NodeReporter, type NodeState } from '../../operations/observe/node-reporter.ts'
import type { NodeValues } from '../../storage/values/node-values.ts'
import type { RoleReport } from '../../base/members/node-report.ts'
import { Assignments } from '../../run/assignments.ts'
import { AttemptCounter } from '../../run/attempt-counter.ts'
import { FailureLog } from '../../run/failure-log.ts'
import type { JobResponder } from '../../run/job-questions.ts'
import type { TaskOutputMode } from '../../run/printer.ts'
import type { AttemptOutcome } from '../../run/run-events.ts'
import type { LoadedCode } from '../../run/task-code.ts'
import { TaskRunner } from '../../run/task-runner.ts'
import type { OwnedEvents } from '../../run/thread-messages.ts'
import { CALLS_QUEUE } from '../../queues/model/calls-queue.ts'
import { postponementOf } from '../../base/tasks/retry-later.ts'
import { taskModuleName } from '../../base/tasks/task.ts'
import type { Presence } from '../../base/members/presence.ts'
import type { RemoteValues } from '../../storage/values/thread-values.ts'
import { WorkerPermit, type NodeSession } from '../../run/permit/worker-permit.ts'
import type { NodeHealth } from './node-health.ts'
import { Pools } from './pools.ts'
import type { WorkerLease } from '../../run/permit/worker-lease.ts'

/** How often the leader gets a reading of the worker's clocks. They drift by a few milliseconds in this time. */
const CLOCK_INTERVAL_MS = 60_000

export interface WorkerOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly workerId: string
  /** Whether other processes can connect to the node. */
  readonly hasPort: boolean
  readonly slots: number
  /** The only queues that the worker serves, with their slots. Absent: all queues share the `slots`. */
  readonly queueSlots?: Readonly<Record<string, number>> | undefined
  readonly threads?: number | undefined
  readonly maxTaskHeapMb?: number | undefined
  readonly taskOutput?: TaskOutputMode | undefined
  /** This worker's capabilities, matched against the `needs` of jobs. */
  readonly labels: readonly string[]
  readonly modules: readonly URL[]
  readonly imports: readonly string[]
  readonly values: NodeValues | RemoteValues
  /** Each runner numbers its attempts, and so needs its own responder. */
  readonly newJobResponder: () => JobResponder
  readonly health?: NodeHealth | undefined
  /** The node's present session. The leader or the next candidate ends it when the death of this process is proven. */
  readonly session: () => SharedSession
  readonly nodeSession: NodeSession
  /** Present for the worker of a hub. */
  readonly lease?: WorkerLease | undefined
  /** Asks the servers for the fencing token of the present leader. */
  readonly officeToken: () => Promise<bigint | undefined>
  /** What the node's reports say about its role. */
  readonly role: () => RoleReport
  /** See `PoolHome.onChange`. */
  readonly onPools: () => Promise<void>
}

/**
 * A node's worker. It runs the tasks that a leader assigns, and the calls of other processes. It continues while its own node
 * leads. `NodeLinks` brings it the links.
 */
export class Worker {
  readonly #options: WorkerOptions
  readonly #logger: Logger
  readonly #runner: TaskRunner
  #code: LoadedCode | undefined
  #isClosed = false
  #clockTimer: Timer | undefined
  /** Identifies this process. */
  readonly incarnation: string
  readonly hostProcess: HostProcess | undefined = ownHostProcess()
  readonly #assignments: Assignments
  readonly #failures: FailureLog
  /** Set only under an agent. */
  readonly #attempts: AttemptCounter | undefined
  readonly #permit: WorkerPermit
  readonly pools: Pools
  readonly calls: CallServer
  readonly reporter: NodeReporter
  readonly recentLogs: RecentLogs

  constructor(options: WorkerOptions) {
    this.#options = options
    this.#logger = withFields(options.logger, { workerId: options.workerId })
    this.incarnation = uuid(options.platform.random)
    this.recentLogs = new RecentLogs(options.workerId, this.incarnation)
    this.reporter = new NodeReporter(options.platform.clock, () => this.#state())
    const { platform, slots, threads } = options
    const limits = {
      slots: { assigned: slots, call: Math.max(slots, MIN_CALL_SLOTS), lent: 2 * slots + LENT_DEPTH },
      threads,
    }
    this.#permit = new WorkerPermit({
      clock: platform.clock,
      session: options.nodeSession,
      lease: options.lease,
      isStranded: () => !this.isLinked && this.isHolding,
      officeToken: options.officeToken,
      abort: terms => this.#allAssignments.forEach(each => each.abort(terms)),
    })
    this.#runner = new TaskRunner(
      {
        ...options,
        permit: this.#permit,
        logger: this.#logger,
        jobs: options.newJobResponder(),
        limits,
      },
      {
        onEnded: (outcomes, place) => this.#onEnded(outcomes, place, this.#assignments),
        onEvents: events => this.#onEvents(events),
        onBegun: starts => this.#assignments.onBegun(starts),
        onSteps: lines => this.#assignments.onSteps(lines),
        onProgress: report => this.#assignments.progress.add(report),
        onPing: onPong => this.#assignments.ping(onPong),
        onWaits: waits => this.#assignments.onWaits(waits),
      },
    )
    this.#failures = new FailureLog(this.#logger, platform.clock)
    if (hasAgent()) this.#attempts = new AttemptCounter(platform.clock, tellAgent)
    this.#assignments = new Assignments(this.#runner, platform.clock)
    const leaderToken = (): bigint => this.#assignments.leaderToken
    const healthProblem = (): string | undefined => options.health?.problem
    this.calls = new CallServer({
      clock: platform.clock,
      incarnation: this.incarnation,
      runner: this.#runner,
      runnerOfPool: (pool, task) => this.pools.get(pool)?.runnerFor(task),
      slots: limits.slots.call,
      leaderToken,
      awaitsLeader: () =>
        !options.hasPort && !this.#isClosed && !this.isLinked && options.nodeSession.leftMs() > 0,
      healthProblem,
    })
    this.pools = this.#newPools()
    options.health?.on('turned', () => this.#onHealth())
    // The link may still deliver tasks that the leader has given to others since.
    options.nodeSession.onExpired(() => this.#assignments.leader?.close())
    this.#permit.start()
    if (options.lease === undefined) return
    options.lease.onGrace = () => this.#allAssignments.forEach(each => each.tellTerms())
  }

  #newPools(): Pools {
    const options = this.#options
    return new Pools({
      clock: options.platform.clock,
      threads: options.threads,
      newIncarnation: () => uuid(options.platform.random),
      newRunner: (pool, own, handler) => {
        const workerId = poolIdOf(options.workerId, pool)
        const logger = withFields(options.logger, { workerId })
        return new TaskRunner(
          {
            ...options,
            ...own,
            permit: this.#permit,
            workerId,
            logger,
            jobs: options.newJobResponder(),
          },
          { ...handler, onEvents: events => this.#onEvents(events) },
        )
      },
      onEnded: (outcomes, place, assignments) => this.#onEnded(outcomes, place, assignments),
      onChange: options.onPools,
      isFailing: () => options.health?.problem !== undefined,
    })
  }

  get #allAssignments(): Assignments[] {
    return [this.#assignments, ...this.pools.all.map(({ assignments }) => assignments)]
  }

  #onEvents({ lane, ownerId, events }: OwnedEvents): void {
    if (lane === 'call') return
    if (this.#options.hasPort) this.recentLogs.add(ownerId, events)
    else this.#assignments.leader?.send({ type: 'events', ownerId, events })
  }

  /** The leader connects again, and the introduction tells it which tasks it may assign. Leaders of all releases obey that. */
  #onHealth(): void {
    this.#assignments.leader?.close()
    if (this.#options.health?.problem !== undefined)
      for (const each of this.#allAssignments) each.returnWaiting()
    this.reporter.tell()
  }

  /** Loads the modules. Throws `TaskModuleError`. */
  async start(): Promise<void> {
    const { modules, queueSlots = {}, labels } = this.#options
    // A node that only leads needs no threads.
    if (modules.length > 0) this.#code = await this.#runner.start()
    for (const [queue, slots] of Object.entries(queueSlots))
      await this.pools.open({ name: queue, queue, slots, labels })
  }

  /** The slots of the pools, and the general slots unless only handlers run here. */
  get slots(): number {
    const { slots, modules, queueSlots } = this.#options
    const general = modules.length === 0 && queueSlots !== undefined ? 0 : slots
    return this.pools.all.reduce((sum, { description }) => sum + description.slots, general)
  }

  get presence(): Presence {
    const { incarnation, hostProcess } = this
    const pools = this.#options.queueSlots && this.pools.all.map(({ name }) => name)
    const { nodeSession, lease } = this.#options
    const holdsLease = lease?.isOffered === true || undefined
    return { sessionTimeoutMs: nodeSession.timeoutMs(), incarnation, hostProcess, holdsLease, pools }
  }

  get isLinked(): boolean {
    return this.#assignments.leader !== undefined
  }

  /** Absent for the worker of a hub. */
  get ownValues(): NodeValues | undefined {
    const { values } = this.#options
    return values.folder === undefined ? undefined : values
  }

  /** The full names of the tasks that this worker can run. */
  get tasks(): readonly string[] {
    return this.#code?.tasks ?? []
  }

  get codeVersion(): string | undefined {
    return this.#code?.codeVersion
  }

  /** Whether the worker has tasks, or results that are not durable yet. */
  get isHolding(): boolean {
    return this.#allAssignments.some(({ isHolding }) => isHolding)
  }

  /**
   * Takes no more tasks, and lets the running tasks finish within this time. Resolves when the leader has recorded or
   * taken back everything, or on timeout.
   */
  async leave(withinMs: number): Promise<void> {
    const left = [
      this.#assignments.leave(withinMs),
      this.#runner.leave(withinMs),
      ...this.pools.all.map(pool => pool.leave(withinMs)),
    ]
    this.reporter.tell()
    await Promise.all(left)
  }

  /** Tells the leader the node's session, because the session or its password has changed. */
  reportSession(): void {
    this.#assignments.leader?.send({ type: 'session', credentials: this.#options.session() })
  }

  /** A restore or a loss has replaced the cluster's data, so the tasks and the token of earlier leaders mean nothing. */
  forgetLeaders(): void {
    this.#logger.log('warn', "the cluster's data were restored or replaced, so the node drops its tasks")
    this.pools.onUnlinked()
    this.#options.lease?.state.dropGrace()
    for (const each of this.#allAssignments) each.forgetLeaders()
  }

  #state(): NodeState {
    const { workerId, role } = this.#options
    const pools = this.pools.report()
    const { queued, busySlots } = this.#runner.machine.inspect()
    const { isLeaving } = this.#assignments
    return {
      ...role(),
      nodeId: workerId,
      isLeaving,
      slots: this.slots,
      queues: pools.queues,
      labels: this.#options.labels,
      busySlots: busySlots + pools.busySlots,
      threads: this.#options.threads,
      codeVersion: this.codeVersion,
      modules: this.#options.modules.map(module => taskModuleName(new URL(module))),
      fileHashes: this.#code?.fileHashes,
      loadError: this.#runner.loadError,
      healthProblem: this.#options.health?.problem,
      queuedTasks: queued + pools.queuedTasks,
      store: this.ownValues?.report(),
    }
  }

  /** Stops at once. The leader assigns the worker's tasks to other workers. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#clockTimer?.cancel()
    this.#permit.close()
    this.#assignments.close()
    await Promise.all([this.#runner.close(), ...this.pools.all.map(pool => pool.close())])
  }

  /** A leader has introduced itself on this link. Throws `LinkError` to refuse it. */
  onLeader(link: WorkerLink, { lease: offer, ...leader }: LeaderHello): WorkerIntroduction {
    if (leader.fencingToken < this.#assignments.leaderToken) void this.#checkDeposed(leader.fencingToken)
    const held = this.#assignments.onLeader(link, leader.fencingToken)
    this.#logger.log('info', 'linked to the leader', leader)
    const { slots, labels, session, health, queueSlots, lease } = this.#options
    lease?.onLeader(link, leader.fencingToken, offer)
    this.pools.onUnlinked()
    const tasks = this.#assignments.isLeaving ? [] : this.tasks
    return {
      incarnation: this.incarnation,
      hostProcess: this.hostProcess,
      credentials: session(),
      sentAt: momentOf(this.#options.platform.clock),
      holdsLease: lease && offer && true,
      queues: queueSlots && [CALLS_QUEUE],
      pools: this.pools.onLeader(link, leader.fencingToken),
      slots,
      ...(health?.problem === undefined ? { tasks } : { tasks: [], withheldTasks: tasks }),
      labels,
      codeVersion: this.codeVersion,
      held,
    }
  }

  /** A leader with a lower token can be in office only if the servers have started from a backup. It will connect again. */
  async #checkDeposed(fencingToken: bigint): Promise<void> {
    const highest = this.#assignments.leaderToken
    const present = await this.#options.officeToken().catch(() => undefined)
    if (present === fencingToken && this.#assignments.leaderToken === highest) this.forgetLeaders()
  }

  /** The leader has got the introduction, so the worker may send messages. */
  onLinked(): void {
    this.#permit.onLinked()
    this.#assignments.onOpen()
    this.pools.onOpen()
    this.#planClockReport()
  }

  #planClockReport(): void {
    const report = (): void => {
      this.#assignments.reportClock()
      if (this.isLinked) this.#planClockReport()
    }
    this.#clockTimer?.cancel()
    this.#clockTimer = this.#options.platform.clock.setTimer(CLOCK_INTERVAL_MS, report, { unref: true })
  }

  onMessage(link: WorkerLink, message: LeaderMessage, lines: readonly string[]): void {
    const receiver = message.pool === undefined ? this.#assignments : this.pools
    receiver.onMessage(link, message, lines)
  }

  /** A link has ended. This is a no-op unless the link is that of the present leader. */
  onUnlinked(link: WorkerLink): void {
    this.#options.lease?.onClose(link)
    this.#assignments.onClose(link)
    this.pools.onUnlinked(link)
  }

  #count(outcomes: readonly AttemptOutcome[], place: number): void {
    // A postponed attempt does not count, like a returned one.
    const counted = outcomes.filter(
      outcome =>
        outcome.end !== 'returned' &&
        (outcome.attempt.spec.queue === undefined || postponementOf(outcome) === undefined),
    )
    this.#failures.add(counted)
    this.#attempts?.add(counted)
    this.reporter.count(
      place,
      counted.filter(({ attempt }) => attempt.spec.lane !== 'call'),
    )
  }

  #onEnded(outcomes: readonly AttemptOutcome[], place: number, assignments: Assignments): void {
    this.#count(outcomes, place)
    const assigned = outcomes.filter(({ attempt }) => attempt.spec.lane !== 'call')
    if (assigned.length > 0) assignments.onEnded(assigned)
    if (assigned.length < outcomes.length)
      this.calls.answerAll(outcomes.filter(({ attempt }) => attempt.spec.lane === 'call'))
  }
}
