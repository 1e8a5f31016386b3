import { isRecord, sleep, withFields, type Clock, type Endpoint, type Network } from '@conclave/core'
import type { ServiceInstance } from '@conclave/discovery'
import type { DeathWatch } from '../../base/death/death-watch.ts'
import { isCrowdedOut } from '../../dispatch/assignment/suitability.ts'
import { ModuleClaimWriter } from '../../dispatch/module-claim-writer.ts'
import { Dispatcher } from '../../dispatch/dispatcher.ts'
import { isEquippedFor } from '../../dispatch/slot-demand.ts'
import type { LeaseMemory } from '../../dispatch/leases/lease-machine.ts'
import { Leases } from '../../dispatch/leases/leases.ts'
import { Fleet } from '../../fleet/control/fleet.ts'
import type { HandOver } from '../../fleet/control/hand-overs.ts'
import { jobDemandOf, type FleetWork } from '../../fleet/control/needed-nodes.ts'
import { JobKeeper } from '../../jobs/job-keeper.ts'
import type { JobWrite } from '../../jobs/job-write.ts'
import { nodeIdOf } from '../../base/link/messages.ts'
import type { OfferedLinks } from '../../base/link/offered-links.ts'
import type { RoleReport } from '../../base/members/node-report.ts'
import { registeredWorkerOf } from '../../base/members/presence.ts'
import { unreachableList } from '../../base/members/unreachable-workers.ts'
import type { TermStoreOptions } from '../../storage/store/term-store.ts'
import { reportedJobs } from '../../operations/observe/reported-jobs.ts'
import { storeContentsOf } from '../../queues/shelf/store-contents.ts'
import { QueueLeader } from '../../queues/leader/queue-leader.ts'
import type { FoldLimits } from '../../queues/machine/queue-machine.ts'
import { isKindId } from '../../queues/ledger/catalogue/catalogue.ts'
import type { Duty, Term } from '../../base/znodes/duty.ts'
import { FencedValue } from '../../base/znodes/fenced-value.ts'
import { awaitRestore } from '../../base/znodes/restoring.ts'
import type { TermTokens } from '../../base/znodes/term-tokens.ts'
import type { TaskId, Ticket } from '../../base/tasks/task-id.ts'

/** How long a stopping hub accepts results and goodbyes. It is just below the hub's `ANNOUNCE_MS`. */
const WIND_DOWN_MS = 4_000
const WIND_DOWN_POLL_MS = 100

export interface LeaderOptions
  extends Term, Pick<TermStoreOptions, 'store' | 'storeUrl' | 'values' | 'sweepAfterMs'> {
  readonly tokens: TermTokens
  readonly foldLimits?: FoldLimits | undefined
  /** Connects only to processes that know the cluster's secret. */
  readonly network: Network
  /** The address of the leader's own worker. The leader adopts its tasks, too. */
  readonly self: Endpoint
  /** Where other processes reach that worker. */
  readonly advertised: Endpoint
  /** The links of the workers that have no port. */
  readonly offers?: OfferedLinks | undefined
  readonly deathWatch: DeathWatch
  readonly workWhileLeading?: boolean | undefined
  /** See `LeasesOptions`. */
  readonly leaseMs?: number | undefined
  readonly seatTimeoutMs?: number | undefined
  readonly leaseMemory?: LeaseMemory | undefined
  /** The node does the work of a leader that may still live. Default `false`. */
  readonly isStandIn?: boolean
  readonly handOver: HandOver
  /** They start after the leader's own duties. No task is assigned until they have reported the present workers. */
  readonly duties?: readonly Duty[]
  /** The node is drained, and another one can lead. */
  readonly onResign: () => void
}

/** One term of a leader: a dispatcher, and the list of duties around it. */
export class Leader {
  readonly #nodeId: string
  readonly #clock: Clock
  readonly #dispatcher: Dispatcher<JobWrite>
  readonly #queues: QueueLeader
  readonly #leases: Leases
  readonly #fleet: Fleet
  /** In the order of their start. */
  readonly #duties: readonly Duty[]
  #closing: Promise<unknown> | undefined

  constructor(options: LeaderOptions) {
    const { platform, zk, layout, lease, nodeId } = options
    const fencingToken = options.tokens.first
    const fence = lease.check
    const logger = withFields(options.logger, { nodeId, fencingToken })
    const onFailure = (error: unknown): void => {
      if (this.#closing !== undefined) return
      void this.close()
      options.onFailure(error)
    }
    const jobs = new JobKeeper(
      { ...options, logger, onFailure },
      event => dispatcher.step(event),
      (jobId, parentId) => queues.adoptJob(jobId, parentId),
    )
    const queues: QueueLeader = new QueueLeader({
      ...options,
      logger,
      onFailure,
      firstTicket: Number(fencingToken),
      dispatch: {
        step: event => dispatcher.step(event),
        askForStarts: () => dispatcher.askForStarts(),
        recalled: () => dispatcher.recalled(),
        holderOf: (backlogId, ticket) => dispatcher.holdings.holderOf(backlogId, ticket),
        isFindingWorkers: () => dispatcher.holdings.isFinding,
        absences: {
          ofTask: (backlogId, ticket) => dispatcher.absences.ofTask(backlogId, ticket),
          ofReservations: queue => dispatcher.absences.ofReservations(queue),
          ofQueue: queue => dispatcher.absences.ofQueue(queue),
        },
        seatTimeoutMs: options.seatTimeoutMs,
        stopped: attempt => dispatcher.aborts.stopped(attempt),
        foresee: (backlogId, tickets) => dispatcher.foresee(backlogId, tickets),
        hasWorkerFor: spec => dispatcher.holdings.workers.some(worker => isEquippedFor(worker, spec)),
        isCrowdedOut: spec => isCrowdedOut(spec, dispatcher.holdings.workers),
        stalls: () =>
          new Map(dispatcher.inspect('ready').backlogs.map(({ backlogId, stalled }) => [backlogId, stalled])),
        tellAttempt: ({ workerId, backlogId, ticket, entries }) =>
          dispatcher.links.channelTo(workerId)?.tellAttempt(backlogId, ticket, entries),
      },
    })
    const unreachable = new FencedValue({ zk, logger, path: layout.unreachable, fence })
    const claims = new ModuleClaimWriter(options, logger)
    const leases: Leases = new Leases(
      { ...options, logger, onFailure, queueLeases: () => queues.leases() },
      {
        onLapse: (workerId, lapse) => dispatcher.onLapse(workerId, lapse),
        onSilence: workerId => dispatcher.onSilence(workerId),
      },
    )
    const dispatcher: Dispatcher<JobWrite> = new Dispatcher({
      ...options,
      logger,
      leases,
      leaderId: nodeId,
      fencingToken,
      store: {
        inputsOf: (id, indexes) =>
          isKindId(id) ? queues.inputsOf(indexes as readonly Ticket[]) : jobs.inputsOf(id, indexes),
        submittedAtMsOf: id => jobs.submittedAtMsOf(id),
        keepBegun: (id, begun) => (isKindId(id) ? queues : jobs).keepBegun(id, begun),
        commit: writes => jobs.commit(writes),
      },
      onSteps: (workerId, ticket, requests) =>
        queues.service?.recordSteps(workerId, ticket as Ticket, requests),
      onProgress: (ticket, progress) => queues.service?.machine.noteProgress(ticket as Ticket, progress),
      queuesCommitted: async () => queues.service?.durable(),
      storeClaims: (read, isForNewJob) => claims.store(read, isForNewJob),
      askForName: backlogId => queues.service?.askParents(backlogId),
      needsOfTask: task => queues.service?.machine.needsOf(task as TaskId) ?? [{ type: 'outside' }],
      reserveFor: absentees => queues.service?.machine.reservations.update(absentees),
      onUnreachable: (...lists) => unreachable.publish(unreachableList(fencingToken, ...lists)),
    })
    const fleet = new Fleet({
      ...options,
      clock: platform.clock,
      logger,
      fence,
      leadsWithoutWorkers: options.seatTimeoutMs !== undefined,
      work: () => this.#work(),
      isLinked: workerId => dispatcher.links.channelTo(workerId) !== undefined,
      knowsTasksOf: workerId => dispatcher.holdings.knowsTasksOf(workerId),
      onDrained: workerIds => dispatcher.step({ type: 'workersDrained', workerIds }),
    })
    this.#nodeId = nodeId
    this.#clock = platform.clock
    this.#dispatcher = dispatcher
    this.#queues = queues
    this.#leases = leases
    this.#fleet = fleet
    this.#duties = [
      { start: () => awaitRestore({ zk, layout, logger }, lease.signal), close: () => {} },
      {
        start: async () => {
          const [stored] = await Promise.all([claims.load(), jobs.start(), queues.start(), leases.load()])
          dispatcher.step({ type: 'claimsLoaded', claims: stored })
        },
        close: () => (claims.close(), jobs.close(), queues.close()),
      },
      {
        start: () => {
          dispatcher.start(leases.recordedTerm !== undefined && leases.recordedTerm === queues.termNumber(-1))
          dispatcher.addWorker(nodeId, options.self)
        },
        close: () => dispatcher.close(),
      },
      // No task waits for the fleet.
      { start: () => void fleet.start(), close: () => fleet.close() },
      ...(options.duties ?? []),
      { start: () => dispatcher.foundAllWorkers(), close: () => {} },
    ]
  }

  /** Absent while the cluster has no queues, and while they load. */
  get queues(): QueueLeader['service'] {
    return this.#queues.service
  }

  async start(): Promise<void> {
    for (const duty of this.#duties) if (this.#closing === undefined) await duty.start()
  }

  /** Records the tasks of all workers, and lets them keep those through a restart of the only hub. No further task is assigned. */
  async announceStop(): Promise<void> {
    if (this.#dispatcher.holdings.isFinding) return
    const untilMs = this.#clock.nowMs() + WIND_DOWN_MS
    const { nodeIds, isComplete } = await this.#dispatcher.recordWorkers()
    this.queues?.sealLimits()
    // The record misses a cancellation that became durable only while it was written.
    const coversAll = isComplete && this.queues?.machine.hasOpenLimitedAborts !== true
    await this.#leases.announceStop(nodeIds, coversAll ? this.#queues.termNumber() : undefined)
    await this.#windDown(untilMs)
  }

  /**
   * Waits for the workers that stop together with the hub. A task whose end this leader misses would block its key
   * for the whole grace period.
   */
  async #windDown(untilMs: number): Promise<void> {
    const { holdings } = this.#dispatcher
    // The wait lasts one poll longer than the work, so that the last worker can leave the registry.
    for (let wasBusy = holdings.expectsReports; wasBusy && this.#clock.nowMs() < untilMs;) {
      wasBusy = holdings.expectsReports && this.#closing === undefined
      await sleep(this.#clock, WIND_DOWN_POLL_MS)
    }
  }

  /** Ends the term at once. */
  close(): Promise<unknown> {
    return (this.#closing ??= Promise.all(this.#duties.map(async duty => duty.close())))
  }

  workerAdded(worker: ServiceInstance): void {
    if (worker.id === this.#nodeId) return
    this.#fleet.workerAdded(worker.id, hostOf(worker))
    this.#dispatcher.addWorker(
      worker.id,
      { host: worker.address, port: worker.port ?? 0 },
      registeredWorkerOf(worker.payload),
    )
  }

  workerRemoved(workerId: string): void {
    if (workerId === this.#nodeId) return
    this.#fleet.workerRemoved(workerId)
    this.#dispatcher.links.remove(workerId)
  }

  /** What the node's reports say about its term. */
  report(): Omit<RoleReport, 'role' | 'isStandIn' | 'worksWhileLeading' | 'fencingToken' | 'hubs'> {
    const { backlogs, sickWorkers } = this.#dispatcher.inspect()
    const jobs = backlogs.flatMap(({ backlogId, queue, ...progress }) =>
      queue === undefined ? [{ jobId: backlogId, ...progress }] : [],
    )
    const ready = this.#dispatcher.inspect('ready').backlogs.map(({ backlogId }) => backlogId)
    const nowMs = this.#clock.nowMs()
    return {
      ...reportedJobs(jobs, new Set(ready)),
      usableJobSlots: this.#dispatcher.holdings.backlogs.reduce(
        (sum, backlog) => sum + (backlog.usableSlots?.(nowMs) ?? 0),
        0,
      ),
      jobDemand: jobDemandOf(this.#work()),
      sickWorkers: [...new Set(sickWorkers.map(nodeIdOf))],
      backlog: this.queues?.machine.backlog,
      stored: this.queues && storeContentsOf(this.queues.ledger),
    }
  }

  #work(): FleetWork {
    const { workers, backlogs } = this.#dispatcher.holdings
    const byId = new Map(backlogs.map(backlog => [backlog.spec.id, backlog]))
    return {
      workers,
      backlogs: backlogs.map(({ spec }) => spec),
      demand: specs =>
        byId.get(specs[0]!.id)!.demand?.(this.#clock.nowMs()) ??
        this.queues?.machine.inspection.demand(specs.map(({ id }) => id)) ??
        0,
    }
  }
}

/** The name of the worker's machine. */
function hostOf({ payload, address }: ServiceInstance): string {
  return isRecord(payload) && typeof payload['host'] === 'string' ? payload['host'] : address
}
