import {
  codeOf,
  uuid,
  withFields,
  type Connection,
  type Endpoint,
  type Listener,
  type Logger,
  type Network,
  type Platform,
} from '@conclave/core'
import { ownHostProcess, testify } from '../death/local-witness.ts'
import type { HostProcess, SharedSession, Testimony } from '../members/member-process.ts'
import { CallServer } from '../calls/call-server.ts'
import { LENT_DEPTH, type WorkerIntroduction } from '../link/messages.ts'
import { WorkerLink } from '../link/worker-link.ts'
import { TaskJournal } from '../run/task-journal.ts'
import { NodeReporter, type NodeState } from '../observe/node-reporter.ts'
import type { QueueService } from '../queues/keep/queue-service.ts'
import type { NodeValues } from '../values/node-values.ts'
import type { RoleReport } from '../members/node-report.ts'
import { Assignments } from '../run/assignments.ts'
import { FailureLog } from '../run/failure-log.ts'
import type { JobDesk } from '../run/job-questions.ts'
import type { TaskOutputMode } from '../run/printer.ts'
import type { AttemptOutcome } from '../run/run-events.ts'
import type { LoadedCode } from '../run/task-code.ts'
import { TaskRunner } from '../run/task-runner.ts'
import { taskModuleName } from '../tasks/task.ts'
import type { NodeHealth } from './node-health.ts'

/** Many calls are I/O-bound, so even a node with one slot runs several calls at a time. */
const MIN_CALL_SLOTS = 4

export interface WorkerOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly workerId: string
  /** The address to listen on for leaders. Port 0: any free port. */
  readonly listen: Endpoint
  /** Accepts only processes that know the cluster's secret. */
  readonly network: Network
  readonly slots: number
  readonly threads?: number | undefined
  readonly maxTaskHeapMb?: number | undefined
  readonly taskOutput?: TaskOutputMode | undefined
  /** This worker's capabilities, matched against the `needs` of jobs. */
  readonly labels: readonly string[]
  readonly modules: readonly URL[]
  readonly imports: readonly string[]
  readonly values: NodeValues
  readonly jobs: JobDesk
  readonly health?: NodeHealth | undefined
  /** The node's present session. The leader or the next candidate ends it when the death of this process is proven. */
  readonly session: () => SharedSession
  /** Asks the servers for the fencing token of the present leader. */
  readonly officeToken: () => Promise<bigint | undefined>
  /** Present while this node serves the queues. */
  readonly queues: () => Pick<QueueService, 'accept'> | undefined
  /** What the node's reports say about its role. */
  readonly role: () => RoleReport
}

/**
 * A node's worker. It accepts links, and connects leaders, callers and observers with the threads that run tasks. It continues
 * while its own node leads.
 */
export class Worker {
  readonly #options: WorkerOptions
  readonly #logger: Logger
  readonly #runner: TaskRunner
  readonly #links = new Set<WorkerLink>()
  #listener: Listener | undefined
  #code: LoadedCode | undefined
  /** Identifies this process. */
  readonly incarnation: string
  readonly hostProcess: HostProcess | undefined = ownHostProcess()
  /** What this process knows about another process. */
  readonly testify = (process: HostProcess): Testimony => testify(this.hostProcess, process)
  readonly #reporter: NodeReporter
  readonly #assignments: Assignments
  readonly #calls: CallServer
  readonly #failures: FailureLog
  readonly #journal: TaskJournal

  constructor(options: WorkerOptions) {
    this.#options = options
    this.#logger = withFields(options.logger, { workerId: options.workerId })
    this.incarnation = uuid(options.platform.random)
    this.#journal = new TaskJournal(options.workerId, this.incarnation)
    this.#reporter = new NodeReporter(options.platform.clock, () => this.#state())
    const { platform, slots, threads } = options
    const limits = {
      slots: { assigned: slots, call: Math.max(slots, MIN_CALL_SLOTS), lent: 2 * slots + LENT_DEPTH },
      threads,
    }
    this.#runner = new TaskRunner(
      { ...options, logger: this.#logger, limits },
      {
        onEnded: (outcomes, place) => this.#onEnded(outcomes, place),
        onEvents: ({ lane, ownerId, events }) => lane !== 'call' && this.#journal.add(ownerId, events),
        onSteps: lines => this.#assignments.onSteps(lines),
        onWaits: waits => this.#assignments.onWaits(waits),
      },
    )
    this.#failures = new FailureLog(this.#logger, platform.clock)
    this.#assignments = new Assignments(this.#runner, platform.clock)
    const leaderToken = (): bigint => this.#assignments.leaderToken
    const healthProblem = (): string | undefined => options.health?.problem
    this.#calls = new CallServer({
      runner: this.#runner,
      slots: limits.slots.call,
      leaderToken,
      healthProblem,
    })
    options.health?.on('turned', () => this.#onHealth())
  }

  /** The leader connects again, and the introduction tells it which tasks it may assign. Leaders of all releases obey that. */
  #onHealth(): void {
    this.#assignments.leader?.close()
    if (this.#options.health?.problem !== undefined) this.#assignments.returnWaiting()
    this.#reporter.tell()
  }

  /** Loads the modules and listens. Throws `TaskModuleError` and `ListenError`. */
  async start(): Promise<void> {
    const { network, listen } = this.#options
    try {
      this.#listener = await network.listen(listen, connection => this.#accept(connection))
      // A node that only leads needs no threads.
      if (this.#options.modules.length > 0) this.#code = await this.#runner.start()
    } catch (error) {
      await this.close()
      throw error
    }
  }

  get endpoint(): Endpoint {
    return this.#listener!.endpoint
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
    return this.#assignments.isHolding
  }

  /**
   * Takes no more tasks, and lets the running tasks finish within this time. Resolves when the leader has recorded or
   * taken back everything, or on timeout.
   */
  async leave(withinMs: number): Promise<void> {
    const left = [this.#assignments.leave(withinMs), this.#runner.leave(withinMs)]
    this.#reporter.tell()
    await Promise.all(left)
  }

  /** Sends a report to this node's observers, because its role has changed. */
  reportRole(): void {
    this.#reporter.tell()
  }

  /** Tells the leader the node's session, because the session or its password has changed. */
  reportSession(): void {
    this.#assignments.leader?.send({ type: 'session', credentials: this.#options.session() })
  }

  /** The servers have lost their data, so the tasks and the token of earlier leaders mean nothing. */
  forgetLeaders(): void {
    this.#logger.log('warn', 'the servers have lost data, so the node drops its tasks')
    this.#assignments.forgetLeaders()
  }

  #state(): NodeState {
    const { workerId, slots, role } = this.#options
    const { queued, busySlots } = this.#runner.machine.inspect()
    const { isLeaving } = this.#assignments
    return {
      ...role(),
      nodeId: workerId,
      isLeaving,
      slots,
      labels: this.#options.labels,
      busySlots,
      threads: this.#options.threads,
      codeVersion: this.codeVersion,
      modules: this.#options.modules.map(module => taskModuleName(new URL(module))),
      fileHashes: this.#code?.fileHashes,
      loadError: this.#runner.loadError,
      healthProblem: this.#options.health?.problem,
      queuedTasks: queued,
    }
  }

  /** Stops at once. The leader assigns the worker's tasks to other workers. */
  async close(): Promise<void> {
    for (const link of this.#links) link.close()
    this.#assignments.close()
    await Promise.all([this.#listener?.close(), this.#runner.close()])
  }

  #accept(connection: Connection): void {
    const { platform, workerId, session, values, queues } = this.#options
    const link: WorkerLink = new WorkerLink(
      {
        clock: platform.clock,
        connection,
        workerId,
        incarnation: this.incarnation,
        session,
        testify: this.testify,
      },
      {
        onLeader: leader => this.#onLeader(link, leader),
        onObserver: send => this.#reporter.observe(send),
        onVisitor: (service, send) => {
          const servers = { calls: this.#calls, events: this.#journal, values, queues: queues() }
          const handler = servers[service]?.accept(send)
          return handler && { tasks: this.tasks, ...handler }
        },
        onOpen: () => this.#assignments.onOpen(),
        onMessage: (message, lines) => this.#assignments.onMessage(link, message, lines),
        onClose: error => this.#onClose(link, error),
      },
    )
    this.#links.add(link)
  }

  #onLeader(link: WorkerLink, leader: { leaderId: string; fencingToken: bigint }): WorkerIntroduction {
    if (leader.fencingToken < this.#assignments.leaderToken) void this.#checkDeposed(leader.fencingToken)
    const held = this.#assignments.onLeader(link, leader.fencingToken)
    this.#logger.log('info', 'linked to the leader', leader)
    const { slots, labels, session, health } = this.#options
    const tasks = this.#assignments.isLeaving ? [] : this.tasks
    return {
      incarnation: this.incarnation,
      hostProcess: this.hostProcess,
      credentials: session(),
      runsQueues: true,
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

  #onClose(link: WorkerLink, error?: Error): void {
    this.#links.delete(link)
    // Observers and callers end without waiting for what is on its way to them.
    const level = codeOf(error) === 'ECONNRESET' || codeOf(error) === 'EPIPE' ? 'info' : 'warn'
    if (error !== undefined) this.#logger.log(level, 'a link has ended', { reason: error.message })
    this.#assignments.onClose(link)
  }

  #onEnded(outcomes: readonly AttemptOutcome[], place: number): void {
    this.#failures.add(outcomes)
    const assigned = outcomes.filter(({ attempt }) => attempt.spec.lane !== 'call')
    this.#reporter.count(
      place,
      assigned.filter(({ end }) => end !== 'returned'),
    )
    if (assigned.length > 0) this.#assignments.onEnded(assigned)
    for (const outcome of outcomes) if (outcome.attempt.spec.lane === 'call') this.#calls.answer(outcome)
  }
}
