import { hostname } from 'node:os'
import { isHubUrl, shutdownOf, type ZooKeeper } from '@conclave/client'
import {
  deferred,
  Lifecycle,
  messageOf,
  orAborted,
  serveProbes,
  TypedEmitter,
  UsageError,
  warnOnce,
  silentLogger,
  warnAloud,
  withFields,
  type Deferred,
  type Endpoint,
  type Listener,
  type Logger,
} from '@conclave/core'
import type { ServiceDescription } from '@conclave/discovery'
import { limited } from '@conclave/recipes'
import { agentChannel, tellAgent } from '../fleet/agent/agent-channel.ts'
import type { ClusterClient } from '../connect/cluster-connection.ts'
import { WORKERS_SERVICE } from '../base/znodes/layout.ts'
import type { ClusterNode, RoleChange } from './worker/cluster-node.ts'
import { partitionerOf } from '../partitions/node-partitions.ts'
import { PartitionShare } from '../partitions/partition-share.ts'
import type { NodeRole } from '../base/members/node-report.ts'
import type { RegisteredWorker } from '../base/members/presence.ts'
import { NodeLinks } from './links/node-links.ts'
import type { MemberHome, Membership } from './membership.ts'
import type { Watchdog } from './handlers/watchdog/watchdog.ts'
import { Worker } from './worker/worker.ts'
import { closeOnSignal } from './close-on-signal.ts'
import { failExit } from './failed-exit.ts'
import type { PoolNode } from './handlers/handler-node.ts'
import type { Pools } from './worker/pools.ts'
import { NodeHealth } from './worker/node-health.ts'
import type { ResolvedJoin } from './worker/options.ts'

const FIXED_ROLE =
  'with a hub, no node gets the role leader, and the event role never comes: use a LeaderElection to choose one process'

export async function startMember<Tasks, Kind extends Membership<Tasks>>(
  resolved: ResolvedJoin,
  membershipOf: (home: MemberHome) => Kind,
): Promise<MemberNode<Tasks, Kind>> {
  const node = new MemberNode<Tasks, Kind>(resolved, membershipOf)
  if (resolved.closeOnSignal) node.afterClose(closeOnSignal(signal => node.closeAfter(signal)))
  try {
    await orAborted(node.start(), resolved.signal)
  } catch (error) {
    await node.close()
    throw error
  }
  return node
}

/** The life of a node, from its start to its drain. Its `Membership` connects it with the cluster. */
export class MemberNode<Tasks, Kind extends Membership<Tasks>> implements ClusterNode<Tasks>, PoolNode {
  readonly membership: Kind
  published: Promise<void> = Promise.resolve()
  readonly #options: ResolvedJoin
  readonly #logger: Logger
  readonly #lifecycle: Lifecycle
  readonly #events = new TypedEmitter<{ role: RoleChange }>()
  /** Aborts when the node must leave at once. */
  readonly #hurry = new AbortController()
  readonly #closed: Deferred<void> = deferred<void>()
  readonly #health: NodeHealth
  /** Absent if the node shares the connection of its application. */
  #zk: ZooKeeper | undefined
  #valuesFolder: string | undefined
  #worker: Worker | undefined
  #links: NodeLinks | undefined
  /** Why the node drains, unless its program has asked for it. */
  #failure: Error | undefined
  #partitions: PartitionShare | undefined
  #isPublishing = false
  #probes: Promise<Listener> | undefined
  /** From the end of the start until a signal begins the shutdown. */
  #isMember = false
  /** Whether the program has asked for `closed`, or has called `close`. */
  #isWatched = false
  #withdrawFailedExit: (() => void) | undefined

  constructor(options: ResolvedJoin, membershipOf: (home: MemberHome) => Kind) {
    this.#options = options
    this.#logger = withFields(options.logger, { nodeId: options.nodeId })
    this.#lifecycle = new Lifecycle(`node ${options.nodeId}`)
    this.#health = new NodeHealth(options.platform, this.#logger, options.health)
    this.#health.on('turned', () => {
      if (this.#health.needsRestart && options.logger === silentLogger)
        warnAloud(silentLogger, `node ${this.id} takes no tasks: ${this.healthProblem}`)
    })
    this.membership = membershipOf({
      options,
      logger: this.#logger,
      health: this.#health,
      describe: () => this.#describe(),
      onClient: zk => this.#adopt(zk),
      onRole: change => this.#onRole(change),
      fail: error => this.#fail(error),
      failAfterDrain: error => this.#failAfterDrain(error),
    })
    this.#closed.promise.catch((error: unknown) => this.#tellUnlessWatched(error))
  }

  get id(): string {
    return this.#options.nodeId
  }

  get role(): NodeRole {
    this.#warnOfFixedRole()
    if (this.membership.role !== 'leader') return this.membership.role
    // After a freeze, other callbacks can run before the timer that ends the lease.
    return this.zk.platform.clock.nowMs() < this.zk.sessionDeadlineMs ? 'leader' : 'worker'
  }

  get endpoint(): Endpoint {
    return this.membership.endpoint
  }

  get links(): NodeLinks {
    return this.#links!
  }

  get watchdog(): Watchdog | undefined {
    return this.membership.watchdog
  }

  get tasks(): readonly string[] {
    return this.#worker!.tasks
  }

  get codeVersion(): string | undefined {
    return this.#worker!.codeVersion
  }

  get healthProblem(): string | undefined {
    return this.#health.problem
  }

  get pools(): Pools {
    return this.#worker!.pools
  }

  get valuesFolder(): string | undefined {
    return this.#valuesFolder
  }

  get zk(): ZooKeeper {
    return this.#zk!
  }

  get cluster(): ClusterClient<Tasks> {
    return this.membership.cluster!
  }

  get closed(): Promise<void> {
    this.#watch()
    return this.#closed.promise
  }

  /** Unlike `closed`, this does not count as handling a failure. */
  afterClose(listener: () => void): void {
    this.#closed.promise.then(listener, listener)
  }

  on(name: 'role', listener: (change: RoleChange) => void): () => void {
    if (name !== 'role') throw new UsageError(`a node has no event '${String(name)}'; it has only role`)
    this.#warnOfFixedRole()
    return this.#events.on(name, listener)
  }

  #warnOfFixedRole(): void {
    if (isHubUrl(this.#options.connect)) warnOnce(FIXED_ROLE, this.#options.logger)
  }

  async start(): Promise<void> {
    this.#lifecycle.start()
    tellAgent({ type: 'joining', cluster: this.#options.layout.cluster, countsAttempts: true })
    await this.#serveProbes()
    await this.#join()
    this.#isMember = true
  }

  /** The port opens first and closes last, so that a supervisor kills no node that connects or drains. */
  async #serveProbes(): Promise<void> {
    const { healthEndpoint, application } = this.#options
    if (healthEndpoint === undefined) return
    const isReady = (): boolean =>
      this.#isMember &&
      this.#lifecycle.state === 'started' &&
      this.membership.isConnected &&
      this.healthProblem === undefined &&
      (application?.isReady() ?? true)
    const isLive = (): boolean => !this.#health.needsRestart && (application?.isLive?.() ?? true)
    const probes = { isLive, isReady }
    this.#probes = this.watchdog?.serveProbes(healthEndpoint, probes) ?? serveProbes(healthEndpoint, probes)
    this.#logger.log('info', 'the node serves probes', { ...(await this.#probes).endpoint })
  }

  async #join(): Promise<void> {
    const { platform, logger, nodeId, slots, threads, maxTaskHeapMb, taskOutput, labels, modules } =
      this.#options
    const { listen, network, queues, ...ports } = await this.membership.connect()
    this.#valuesFolder = ports.values.folder
    const worker = new Worker({
      ...ports,
      ...{ platform, logger, slots, threads, maxTaskHeapMb, taskOutput, labels, modules },
      workerId: nodeId,
      hasPort: listen !== undefined,
      queueSlots: this.#options.queues,
      imports: this.#options.threadImports,
      health: this.#health,
      onPools: () => this.#publishSoon(),
    })
    const links = new NodeLinks({
      ...{ logger, nodeId, listen, network, queues, worker },
      clock: platform.clock,
      session: ports.session,
      values: worker.ownValues,
    })
    this.#worker = worker
    this.#links = links
    await Promise.all([this.#startWorker(worker, links), this.#health.start()])
    await this.membership.register(worker, links)
    await this.#takePartitions()
    // The agent counts the node as a cluster member once the node reports its first role.
    tellAgent({ type: 'role', nodeId, role: 'worker' })
    await this.membership.start()
  }

  async #startWorker(worker: Worker, links: NodeLinks): Promise<void> {
    try {
      await links.start()
      await worker.start()
    } catch (error) {
      await this.#closeWorker()
      throw error
    }
  }

  async #closeWorker(): Promise<void> {
    await Promise.all([this.#worker?.close(), this.#links?.close()])
  }

  #adopt(zk: ZooKeeper): void {
    this.#zk = zk
    this.#tellAgent(zk)
    zk.on('state', change => {
      // Servers may give a session another password with each connection.
      if (change.state === 'connected') this.#reportSession(zk)
    })
  }

  /** All pools of an application change at once when it blocks. */
  #publishSoon(): Promise<void> {
    if (this.#isPublishing) return this.published
    this.#isPublishing = true
    this.published = Promise.resolve().then(() => {
      this.#isPublishing = false
      return this.membership.publish()
    })
    return this.published
  }

  close(): Promise<void> {
    this.#watch()
    return this.#close()
  }

  #close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#health.close()
      // The program's requests and the functions that hold a right may still need the cluster.
      const recipes = this.#zk && shutdownOf(this.#zk)
      if (recipes?.has('leave') === true) await this.#unlessHurried(recipes.runThrough('finish'))
      if (this.#worker !== undefined) await this.#leave(this.#worker)
      if (recipes?.has('handOver') === true) await this.#unlessHurried(recipes.runThrough('handOver'))
      await this.membership.close(() => this.#closeWorker())
      // A failure to listen has ended the start.
      await this.#probes?.then(probes => probes.close()).catch(() => {})
      if (this.#failure === undefined) this.#closed.resolve()
      else this.#closed.reject(this.#failure)
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** The program's own shutdown comes first, because its last requests may still need the cluster. */
  async closeAfter(signal: NodeJS.Signals): Promise<void> {
    const { closeOnSignal: hook } = this.#options
    this.#isMember = false
    const shutdown = this.#zk && shutdownOf(this.#zk)
    if (shutdown !== undefined) await shutdown.beginExit()
    shutdown?.endAllWebSocketsSoon()
    if (typeof hook === 'function') await this.#within("the program's own shutdown", async () => hook(signal))
    await this.close()
  }

  /** Resolves when the work is done, or after the drain timeout. */
  async #within(what: string, work: () => Promise<unknown>): Promise<void> {
    const { platform, drainTimeoutMs: timeoutMs } = this.#options
    try {
      await limited(platform.clock, what, { timeoutMs, signal: this.#hurry.signal }, signal =>
        orAborted(work(), signal),
      )
    } catch (error) {
      this.#logger.log('warn', `the node leaves without ${what}`, { reason: messageOf(error) })
    }
  }

  async #takePartitions(): Promise<void> {
    const { layout, nodeId, partitions } = this.#options
    if (partitions === undefined) return
    const logger = this.#logger
    const share = new PartitionShare(
      () =>
        partitionerOf(this.zk, layout, nodeId, {
          ...partitions,
          logger,
          tokens: this.membership.partitionTokens,
        }),
      logger,
    )
    this.#partitions = share
    const follow = (): Promise<void> => (this.healthProblem === undefined ? share.take() : share.giveUp())
    this.#health.on('turned', () => void follow().catch((error: unknown) => this.#fail(error)))
    await follow()
  }

  /** Resolves when no work is left on this node, or after the drain timeout, and other hosts have its large values. */
  async #leave(worker: Worker): Promise<void> {
    const share = this.#partitions
    const given = share && this.#within('the end of all partitions', () => share.close())
    const left = this.#unlessHurried(worker.leave(this.#options.drainTimeoutMs))
    await Promise.all([given, this.membership.leave(left, this.#hurry.signal)])
  }

  #unlessHurried(work: Promise<void>): Promise<void> {
    return orAborted(work, this.#hurry.signal).catch(() => {})
  }

  #closeAtOnce(): Promise<void> {
    this.#hurry.abort()
    return this.#close()
  }

  #fail(error: unknown): void {
    this.#logger.log('error', 'the node leaves the cluster', { reason: messageOf(error) })
    this.#closed.reject(error)
    this.#closeAtOnce().catch((reason: unknown) => this.#logger.log('error', messageOf(reason)))
  }

  #failAfterDrain(error: Error): void {
    if (this.#lifecycle.state !== 'started') return
    this.#logger.log('error', 'the node leaves the cluster', { reason: error.message })
    this.#failure = error
    this.#close().catch(() => this.#closed.reject(error))
  }

  #watch(): void {
    this.#isWatched = true
    this.#withdrawFailedExit?.()
  }

  /**
   * Reports a failure that the program has not asked about, so that it does not end in silence. A logger
   * already has the reason.
   */
  #tellUnlessWatched(error: unknown): void {
    if (this.#isWatched) return
    this.#withdrawFailedExit = failExit()
    if (this.#options.logger === silentLogger)
      warnAloud(silentLogger, `node ${this.id} has left the cluster: ${messageOf(error)}`)
  }

  /** The agent closes this session when the process dies, so it must know the latest id and password. */
  #tellAgent(zk: ZooKeeper): void {
    this.#events.on('role', ({ role, fencingToken }) =>
      tellAgent({ type: 'role', nodeId: this.id, role, fencingToken: fencingToken?.toString() }),
    )
    this.#health.on('problem', () =>
      tellAgent({ type: 'health', problem: this.healthProblem, needsRestart: this.#health.needsRestart }),
    )
    const channel = agentChannel()
    if (channel === undefined) return
    channel.session(zk.session)
    // An agent that has gone would neither replace this node nor end it.
    void channel.agentGone.then(() => this.#closeAtOnce())
  }

  /** Tells the agent and the leader, who end this session if the process dies. */
  #reportSession(zk: ZooKeeper): void {
    agentChannel()?.session(zk.session)
    this.#worker?.reportSession()
  }

  #describe(): ServiceDescription<RegisteredWorker> {
    const { threads, labels, nodeId, priority } = this.#options
    const { slots, pools, presence } = this.#worker!
    const { tasks, codeVersion, endpoint, healthProblem } = this
    const payload: RegisteredWorker = {
      slots,
      threads,
      tasks,
      codeVersion,
      labels,
      priority: priority === 0 ? undefined : priority,
      healthProblem,
      queues: pools.descriptions,
      pid: process.pid,
      host: hostname(),
      presence: { ...presence, isLeader: this.membership.role === 'leader' || undefined },
    }
    const port = endpoint.port === 0 ? undefined : endpoint.port
    return { serviceName: WORKERS_SERVICE, id: nodeId, address: endpoint.host, port, payload }
  }

  #onRole(change: RoleChange): void {
    this.#worker!.reporter.tell()
    if (this.#options.queues !== undefined) void this.membership.publish()
    this.#logger.log('info', `role: ${change.role}`, { fencingToken: change.fencingToken })
    this.#events.emit('role', change)
  }
}
