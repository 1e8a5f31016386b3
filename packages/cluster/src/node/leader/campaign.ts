import { once } from 'node:events'
import { isDeepStrictEqual } from 'node:util'
import type { ZooKeeper } from '@conclave/client'
import {
  Backoff,
  deferred,
  messageOf,
  sleep,
  withFields,
  type Endpoint,
  type Logger,
  type Network,
} from '@conclave/core'
import type { Registration, ServiceDescription, ServiceRegistry } from '@conclave/discovery'
import type { Lease } from '@conclave/recipes'
import { AuditDuty } from '../../base/audit/audit-duty.ts'
import type { DeathWatch } from '../../base/death/death-watch.ts'
import type { LeaseMemory } from '../../dispatch/leases/lease-machine.ts'
import type { Candidates } from '../../base/members/candidates.ts'
import type { NodeRole, RoleReport } from '../../base/members/node-report.ts'
import { observeLeader } from '../../base/members/observe-leader.ts'
import type { OfferedLinks } from '../../base/link/offered-links.ts'
import type { WorkerPayload } from '../../base/members/worker-payload.ts'
import type { ClusterStore } from '../../storage/store/cluster-store.ts'
import type { StoreGuard } from '../../storage/store/store-guard.ts'
import { StoreWatch } from '../../storage/store/store-watch.ts'
import { Scheduler } from '../../schedules/scheduler.ts'
import type { ClusterNetwork } from '../../base/secret/cluster-network.ts'
import { clusterKeys } from '../../base/secret/secret.ts'
import { settleIdentity } from '../../base/znodes/cluster-id.ts'
import { DeposedError } from '../../base/znodes/apply-fenced.ts'
import { takeTokens, type TermTokens } from '../../base/znodes/term-tokens.ts'
import { ensureCluster } from '../../base/znodes/access.ts'
import { WORKERS_SERVICE } from '../../base/znodes/layout.ts'
import { holdOffice, type Office } from '../../base/znodes/office.ts'
import type { NodeValues } from '../../storage/values/node-values.ts'
import { ValueClient } from '../../storage/values/value-client.ts'
import { askCandidates } from './ask-candidates.ts'
import { Candidacy } from './candidacy.ts'
import type { RoleChange } from '../worker/cluster-node.ts'
import { Leader } from './leader.ts'
import type { NodeHealth } from '../worker/node-health.ts'
import type { ResolvedJoin } from '../worker/options.ts'
import type { Worker } from '../worker/worker.ts'

/** The delays after terms that failed. */
const TERM_BACKOFF = { baseMs: 200, maxMs: 5_000 }

/** The parts of a node that its campaign needs. */
export interface CampaignParts {
  readonly options: ResolvedJoin
  readonly zk: ZooKeeper
  /** Names the folder of large values on each host. */
  readonly clusterId: Uint8Array
  readonly network: ClusterNetwork
  /** Connects only to nodes of this cluster. */
  readonly links: Network
  readonly candidates: Candidates
  readonly registry: ServiceRegistry
  readonly deathWatch: DeathWatch
  readonly values: NodeValues
  readonly store: ClusterStore
  readonly storeGuard: StoreGuard
  readonly worker: Worker
  readonly offers: OfferedLinks
  readonly health: NodeHealth
  /** The node's entry in the registry while it is a worker. */
  readonly describe: () => ServiceDescription<WorkerPayload>
  /** Where other processes reach the worker, and where this process does. */
  readonly endpoints: { readonly advertised: Endpoint; readonly own: Endpoint }
  readonly onRole: (change: RoleChange) => void
  /** The node cannot campaign any more. */
  readonly onFailure: (error: unknown) => void
}

/** A node's changes between worker and leader. It campaigns again after each term, until the node leaves. */
export class Campaign {
  readonly #parts: CampaignParts
  readonly #logger: Logger
  readonly #resigning = new AbortController()
  readonly #leaseMemory: LeaseMemory
  #running: Promise<void> | undefined
  #registration: Registration | undefined
  /** Whether the last term ended because the node is drained, cannot use the store, or cannot be reached. */
  #hasResigned = false
  /** Ends the present term, if this node is elected. */
  #resign: (() => void) | undefined
  /** Aborts when this node must give up its candidacy, because it sees another store than the cluster's. */
  #permission = new AbortController().signal
  #change: RoleChange = { role: 'worker' }
  /** The present term, if this node leads or stands in. */
  #leader: Leader | undefined

  constructor(parts: CampaignParts) {
    this.#parts = parts
    this.#logger = withFields(parts.options.logger, { nodeId: parts.options.nodeId })
    this.#leaseMemory = { id: parts.worker.incarnation, heardAtMs: new Map() }
    parts.health.on('problem', () => void this.publish())
  }

  get role(): NodeRole {
    return this.#change.role
  }

  /** Only the registry shows which queues a node serves. Other leaders leave it, because programs count its entries. */
  get #staysRegistered(): boolean {
    return this.#parts.options.queues !== undefined
  }

  /** Present while this node serves the queues. */
  get queues(): Leader['queues'] {
    return this.#leader?.queues
  }

  /** Settles after `leave`, at the latest when the session is closed. */
  get ended(): Promise<void> {
    return this.#running ?? Promise.resolve()
  }

  report(): RoleReport {
    const { role, fencingToken } = this.#change
    return {
      role,
      isStandIn: role === 'worker' && this.#leader !== undefined ? true : undefined,
      worksWhileLeading: this.#parts.options.workWhileLeading,
      fencingToken: fencingToken?.toString() ?? null,
      jobs: [],
      sickWorkers: [],
      ...this.#leader?.report(),
    }
  }

  /** See `Leader.announceStop`. */
  async announceStop(): Promise<void> {
    await this.#leader?.announceStop()
  }

  /** Lets the next candidate lead. Does nothing unless this node is elected. */
  resign(): void {
    this.#resign?.()
  }

  /** Makes the node known as a worker. */
  async register(): Promise<void> {
    const description = this.#parts.describe()
    this.#registration = await this.#parts.registry.register(description)
    if (!isDeepStrictEqual(description, this.#parts.describe())) void this.publish()
  }

  /** Updates the node's entry in the registry. */
  async publish(): Promise<void> {
    await this.#registration?.update(this.#parts.describe().payload).catch((error: unknown) => {
      // A leader is not in the registry. It registers again with its present description.
      this.#logger.log('debug', 'the description of the node is not published', { reason: messageOf(error) })
    })
  }

  start(): void {
    const { signal } = this.#resigning
    this.#running = this.#campaign(signal).catch((error: unknown) => {
      if (!signal.aborted) this.#parts.onFailure(error)
    })
    // It rejects only when the node leaves.
    this.#watchStore(signal).catch(() => {})
  }

  /** Resigns, unless nobody else could record the results of the running tasks. `left` resolves when the worker has left. */
  async leave(left: Promise<void>): Promise<void> {
    const isNeeded = this.role === 'leader' && this.#parts.worker.isHolding
    if (isNeeded && (await Promise.race([left, this.#isOnlyCandidate()])) === true) await left
    this.#resigning.abort()
    const hasLeft = new AbortController()
    this.#running = this.#running?.then(() => this.#campaignAsLastResort(hasLeft.signal))
    await left
    hasLeft.abort()
  }

  #watchStore(signal: AbortSignal): Promise<never> {
    const { zk, network, candidates, store, options } = this.#parts
    const client = new ValueClient({ zk, network, layout: options.layout })
    return new StoreWatch({
      store,
      logger: this.#logger,
      wantedUrl: options.storeUrl,
      hasValueStore: options.valueStore !== undefined,
      askCandidates: async (...question) =>
        this.#resign === undefined ? new Map() : askCandidates({ candidates, client }, ...question),
      resign: () => this.resign(),
    }).run(signal)
  }

  /** If all other nodes leave too, a leaving node must lead to record the results of its own tasks. */
  async #campaignAsLastResort(signal: AbortSignal): Promise<void> {
    const { zk, options, worker } = this.#parts
    if (signal.aborted) return
    try {
      for await (const leader of observeLeader(zk, options.layout, signal)) {
        if (leader === null && worker.isHolding) return await this.#campaign(signal)
      }
    } catch (error) {
      if (!signal.aborted)
        this.#logger.log('warn', 'the leaving node cannot lead', { reason: messageOf(error) })
    }
  }

  async #isOnlyCandidate(): Promise<boolean> {
    const { zk, options } = this.#parts
    try {
      return (await zk.getChildren(options.layout.election)).children.length === 1
    } catch {
      // Without servers, nobody can record anything.
      return false
    }
  }

  async #campaign(signal: AbortSignal): Promise<void> {
    const { zk, links, candidates, deathWatch, worker, endpoints } = this.#parts
    const { layout, platform, nodeId, priority } = this.#parts.options
    const { incarnation, hostProcess } = worker
    const candidacy = new Candidacy({
      zk,
      layout,
      platform,
      logger: this.#logger,
      network: links,
      candidates,
      deathWatch,
      self: {
        nodeId,
        pid: process.pid,
        endpoint: endpoints.advertised,
        incarnation,
        hostProcess,
        worksWhileLeading: this.#parts.options.workWhileLeading,
      },
      maxSilenceMs: this.#parts.options.maxSilenceMs,
      standIn: office => this.#leadWithNewTokens(office, signal),
    })
    const backoff = new Backoff(platform.random, TERM_BACKOFF)
    while (!signal.aborted) {
      // With its priority, a node that is drained or leaves would win the election that it has just given away.
      const isReluctant = this.#hasResigned || this.#resigning.signal.aborted
      const permission = (this.#permission = await this.#parts.storeGuard.permission(signal))
      const lease = await candidacy
        .campaign(AbortSignal.any([signal, permission]), isReluctant ? 0 : priority)
        .catch((error: unknown) => {
          if (signal.aborted || !permission.aborted) throw error
        })
      if (lease === undefined) continue
      this.#hasResigned = false
      let failure: unknown
      try {
        failure = await this.#leadAsElected(lease, signal)
      } finally {
        await lease.release()
      }
      // If every leader fails, the backoff keeps leaders from changing too quickly.
      if (failure === undefined) backoff.reset()
      else {
        const pause = sleep(platform.clock, backoff.nextDelayMs(), signal)
        await Promise.all([this.#restoreCluster(signal), pause])
      }
    }
  }

  /** Resolves like `#lead`. */
  async #leadAsElected(lease: Lease, signal: AbortSignal): Promise<unknown> {
    let tokens: TermTokens
    try {
      tokens = await this.#takeTokens(lease, true)
    } catch (error) {
      return error
    }
    if (!lease.isHeld() || lease.signal.aborted) return undefined
    // Give up the role as soon as the lease ends. The duties of the term may take long to close, and another
    // node may lead by then.
    lease.signal.addEventListener('abort', () => this.#stepDown(), { once: true })
    this.#setRole({ role: 'leader', fencingToken: tokens.first })
    const failure = await holdOffice(this.#parts.zk, lease, office =>
      office.fencingToken === lease.fencingToken
        ? this.#lead(office, tokens, signal)
        : this.#leadWithNewTokens(office, signal),
    )
    this.#stepDown()
    // Register before the next leader begins, so that it finds the tasks that still run here.
    if (!this.#staysRegistered && (!signal.aborted || this.#parts.worker.isHolding)) await this.register()
    return failure
  }

  /** Resolves like `#lead`. */
  async #leadWithNewTokens(office: Office, signal: AbortSignal): Promise<unknown> {
    let tokens: TermTokens
    try {
      tokens = await this.#takeTokens(office, false)
    } catch (error) {
      // The watch of the office tells its holder whether it can claim the office again.
      if (error instanceof DeposedError && !office.signal.aborted) await once(office.signal, 'abort')
      return error instanceof DeposedError ? undefined : error
    }
    return this.#lead(office, tokens, signal)
  }

  #takeTokens(lease: Office, isElected: boolean): Promise<TermTokens> {
    const { zk, options } = this.#parts
    return takeTokens({ zk, layout: options.layout, lease, isElected })
  }

  /** A term fails if the servers have lost their data. The next term needs the znodes of an empty cluster. */
  async #restoreCluster(signal: AbortSignal): Promise<void> {
    const { zk, options, clusterId } = this.#parts
    const { layout } = options
    try {
      await ensureCluster(zk, layout)
      await Promise.all([clusterKeys(zk, layout), settleIdentity({ zk, layout }, clusterId)])
    } catch (error) {
      // A leaving node closes its session without waiting for the campaign.
      if (signal.aborted) return
      this.#logger.log('warn', 'the znodes of the cluster cannot be checked', { reason: messageOf(error) })
    }
  }

  #stepDown(): void {
    if (this.role !== 'leader') return
    this.#leader = undefined
    this.#setRole({ role: 'worker' })
  }

  #setRole(change: RoleChange): void {
    this.#change = change
    this.#parts.onRole(change)
  }

  /**
   * Does the work of the leader, also as a stand-in, and resolves when the term is over. Returns the reason if the work has
   * failed, and `undefined` if the office has ended or the node leaves.
   */
  async #lead(lease: Office, tokens: TermTokens, signal: AbortSignal): Promise<unknown> {
    const { zk, network, links, registry, deathWatch, values, store, endpoints } = this.#parts
    const { platform, logger, layout, nodeId, cron, storeUrl } = this.#parts.options
    const over = deferred<unknown>()
    const isElected = this.role === 'leader'
    const resign = (): void => {
      this.#hasResigned = true
      over.resolve(undefined)
    }
    const term = { platform, logger, zk, layout, lease, nodeId }
    const workers = registry.instances(WORKERS_SERVICE)
    const isJobStalled = (id: string): boolean =>
      leader.report().jobs.some(({ jobId, stalled }) => jobId === id && stalled !== undefined)
    const leader: Leader = new Leader({
      ...term,
      tokens,
      store,
      storeUrl,
      values,
      foldLimits: this.#parts.options.foldLimits?.(),
      network: links,
      self: endpoints.own,
      offers: this.#parts.offers,
      workWhileLeading: this.#parts.options.workWhileLeading,
      leaseMs: this.#parts.options.leaseMs,
      seatTimeoutMs: this.#parts.options.seatTimeoutMs,
      leaseMemory: this.#leaseMemory,
      isStandIn: !isElected,
      advertised: endpoints.advertised,
      deathWatch,
      duties: [
        workers,
        new AuditDuty({ zk, layout, logger: this.#logger }),
        ...(cron === undefined ? [] : [new Scheduler({ ...term, network, parse: cron, isJobStalled })]),
      ],
      handOver: (name, stopped) => values.awaitHandOver(name, stopped),
      onResign: () => {
        // Nobody would replace a stand-in.
        if (!isElected) return
        const giveWay = (): void => {
          this.#logger.log('info', 'the node is drained, so another one leads')
          resign()
        }
        if (this.#parts.options.seatTimeoutMs === undefined) return giveWay()
        // Only a peer can replace a hub. After a failed read, the fleet asks again.
        this.#parts.candidates.read().then(
          line => line.length > 1 && giveWay(),
          () => {},
        )
      },
      onFailure: error => {
        this.#logger.log('warn', 'the term ends', { reason: messageOf(error) })
        over.resolve(error)
      },
    })
    workers.on('added', worker => leader.workerAdded(worker))
    workers.on('changed', worker => leader.workerAdded(worker))
    workers.on('removed', worker => leader.workerRemoved(worker.id))
    this.#leader = leader
    if (isElected) this.#resign = resign
    const ended = AbortSignal.any([lease.signal, signal, this.#permission])
    ended.addEventListener('abort', () => over.resolve(undefined), { once: true })
    if (ended.aborted) over.resolve(undefined)
    try {
      // Each of these may fail with the session, which ends the lease too.
      const unregistered = isElected && !this.#staysRegistered ? this.#registration?.unregister() : undefined
      await Promise.race([over.promise, Promise.all([leader.start(), unregistered])])
      return await over.promise
    } catch (error) {
      return lease.signal.aborted ? undefined : error
    } finally {
      this.#leader = undefined
      this.#resign = undefined
      await leader.close()
    }
  }
}
