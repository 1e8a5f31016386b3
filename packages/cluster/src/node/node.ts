import { hostname } from 'node:os'
import { shutdownOf, ZooKeeper } from '@conclave/client'
import {
  deferred,
  Lifecycle,
  messageOf,
  orAborted,
  serveProbes,
  TypedEmitter,
  withFields,
  type Deferred,
  type Endpoint,
  type Listener,
  type Logger,
} from '@conclave/core'
import { reachableAddress, registryWithoutProviders, type ServiceDescription } from '@conclave/discovery'
import { limited } from '@conclave/recipes'
import { ensureCluster, warnOfExposure, watchClusterRoot } from '../znodes/access.ts'
import { agentChannel, tellAgent } from '../agent/agent-channel.ts'
import { DeathWatch } from '../death/death-watch.ts'
import { endSession } from '../death/end-session.ts'
import { askWitnesses } from '../death/witnesses.ts'
import { ChildJobResponder } from '../jobs/child-job-responder.ts'
import { Candidates } from '../members/candidates.ts'
import { shareSession } from '../members/member-process.ts'
import { ConnectedCluster, type Cluster } from '../connect/cluster.ts'
import { checkRuntime } from '../link/runtime.ts'
import { WORKERS_SERVICE } from '../znodes/layout.ts'
import { Campaign } from './campaign.ts'
import type { ClusterNode, RoleChange } from './cluster-node.ts'
import { StoreGuard } from '../store/store-guard.ts'
import { partitionerOf } from '../partitions/node-partitions.ts'
import { PartitionShare } from '../partitions/partition-share.ts'
import type { NodeRole } from '../members/node-report.ts'
import type { WorkerPayload } from '../members/worker-payload.ts'
import { settleIdentity } from '../znodes/cluster-id.ts'
import { NodeValues } from '../values/node-values.ts'
import { inheritValues } from '../values/inherit-values.ts'
import { usableFolder } from '../values/values-folder.ts'
import { Worker } from './worker.ts'
import { closeOnSignal } from './close-on-signal.ts'
import type { PoolNode } from './handlers/handler-node.ts'
import { HandlerWorkers } from './handlers/handler-workers.ts'
import { LeaderDialer } from './leader-dialer.ts'
import type { Pools } from './pools.ts'
import { NodeHealth } from './node-health.ts'
import { sessionOf } from './node-session.ts'
import type { JoinOptions, ResolvedJoin } from './options.ts'
import { refuseTwin } from './refuse-twin.ts'

export async function startNode<Tasks>(resolved: ResolvedJoin): Promise<ClusterNode<Tasks> & PoolNode> {
  checkRuntime()
  const node = new MemberNode<Tasks>(resolved)
  if (resolved.closeOnSignal) {
    const forget = closeOnSignal(() => node.closeAfter(resolved.closeOnSignal))
    node.closed.then(forget, forget)
  }
  try {
    await orAborted(node.start(), resolved.signal)
  } catch (error) {
    await node.close()
    throw error
  }
  return node
}

/** Where a node that listens on every address reaches itself. */
const LOOPBACK = '127.0.0.1'
/** How long a node that closes during its start waits for its disk. */
const DISK_PATIENCE_MS = 5_000

class MemberNode<Tasks> implements ClusterNode<Tasks>, PoolNode {
  readonly #options: ResolvedJoin
  readonly #logger: Logger
  readonly #lifecycle: Lifecycle
  readonly #events = new TypedEmitter<{ role: RoleChange }>()
  /** Aborts when the node must leave at once. */
  readonly #hurry = new AbortController()
  readonly #closed: Deferred<void> = deferred<void>()
  readonly #health: NodeHealth
  /** The check of the folder for large values, while it runs. */
  #folderCheck: Promise<string> | undefined
  #zk: ZooKeeper | undefined
  #cluster: ConnectedCluster<Tasks> | undefined
  #worker: Worker | undefined
  /** Why the node drains, unless its program has asked for it. */
  #failure: Error | undefined
  #partitions: PartitionShare | undefined
  #values: NodeValues | undefined
  #storeGuard: StoreGuard | undefined
  #rootWatch: { close(): Promise<void> } | undefined
  #deathWatch: DeathWatch | undefined
  #campaign: Campaign | undefined
  #dialer: LeaderDialer | undefined
  /** The address of this host. A node without a port has the port 0. */
  #listening: Endpoint | undefined
  #isPublishing = false
  #probes: Promise<Listener> | undefined
  /** From the end of the start until a signal begins the shutdown. */
  #isMember = false

  constructor(options: ResolvedJoin) {
    this.#options = options
    this.#logger = withFields(options.logger, { nodeId: options.nodeId })
    this.#lifecycle = new Lifecycle(`node ${options.nodeId}`)
    this.#health = new NodeHealth(options.platform, this.#logger, options.health)
    // A program need not handle this rejection. The reason is logged in any case.
    this.#closed.promise.catch(() => {})
  }

  get id(): string {
    return this.#options.nodeId
  }

  get role(): NodeRole {
    return this.#campaign?.role ?? 'worker'
  }

  get endpoint(): Endpoint {
    const { advertisedHost, host } = this.#options
    const own = this.#listening!
    return { host: advertisedHost ?? host ?? own.host, port: own.port }
  }

  /** Where this process reaches its own worker. Behind NAT, it often cannot connect to the advertised address. */
  get #ownEndpoint(): Endpoint {
    const { host, port } = this.#listening!
    return { host: host === '0.0.0.0' || host === '::' ? LOOPBACK : host, port }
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

  get valuesFolder(): string {
    return this.#values!.folder
  }

  get zk(): ZooKeeper {
    return this.#zk!
  }

  get cluster(): Cluster<Tasks> {
    return this.#cluster!
  }

  get closed(): Promise<void> {
    return this.#closed.promise
  }

  on(name: 'role', listener: (change: RoleChange) => void): () => void {
    return this.#events.on(name, listener)
  }

  async start(): Promise<void> {
    this.#lifecycle.start()
    tellAgent({ type: 'joining', cluster: this.#options.layout.cluster })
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
      this.#zk!.state === 'connected' &&
      this.healthProblem === undefined &&
      (application?.isReady() ?? true)
    this.#probes = serveProbes(healthEndpoint, { isLive: application?.isLive, isReady })
    this.#logger.log('info', 'the node serves probes', { ...(await this.#probes).endpoint })
  }

  async #join(): Promise<void> {
    const { connect, layout, session, logger, platform, nodeId } = this.#options
    this.#folderCheck = usableFolder(platform.disk, this.#options.valuesFolder)
    const folder = await this.#folderCheck
    this.#folderCheck = undefined
    const zk = await ZooKeeper.connect(connect, { ...session, drainTimeoutMs: this.#options.drainTimeoutMs })
    this.#zk = zk
    this.#cluster = new ConnectedCluster<Tasks>(
      zk,
      this.#options,
      new HandlerWorkers(this.#options, startNode),
      () => Promise.resolve(),
    )
    this.#tellAgent(zk)
    zk.on('state', change => {
      // Servers may give a session another password with each connection.
      if (change.state === 'connected') this.#reportSession(zk)
    })
    warnOfExposure(zk, this.#logger)
    await ensureCluster(zk, layout)
    const { network, objects: store, storedValues } = this.#cluster
    const { onLeaderless } = this.#options
    const canLead = onLeaderless === undefined
    const storeGuard = (this.#storeGuard = new StoreGuard({
      zk,
      layout,
      logger: this.#logger,
      store,
      canLead,
    }))
    const [links, identity, rootWatch] = await Promise.all([
      network.open(),
      settleIdentity({ zk, layout }),
      watchClusterRoot(zk, layout, {
        onNewer: error => this.#fail(error),
        onExcluded: error => this.#failAfterDrain(error),
        onLost: () => {
          this.#worker?.forgetLeaders()
          this.#values?.reclaimFolder()
        },
      }),
      storeGuard.start(),
    ])
    this.#rootWatch = rootWatch
    const clusterId = identity.id
    await inheritValues({ disk: platform.disk, logger: this.#logger, folder }, identity)
    const context = { connect, session, platform, logger: this.#logger, zk }
    const candidates = new Candidates(zk, layout)
    this.#deathWatch = new DeathWatch({
      platform,
      network: links,
      logger: this.#logger,
      askWitnesses: suspect =>
        askWitnesses(
          { clock: platform.clock, network: links, candidates, testify: this.#worker!.testify },
          suspect,
        ),
      endSession: (dead, signal) => endSession(dead, { ...context, signal }),
    })
    this.#values = new NodeValues({
      zk,
      layout,
      logger: this.#logger,
      network,
      clusterId,
      folder,
      valueStore: this.#options.valueStore,
      store,
      storedValues,
      self: () => ({ nodeId, ...this.endpoint }),
      unusedOwners: owners => this.#cluster!.unusedOwners(owners),
    })
    const listen = { host: this.#options.host ?? (await reachableAddress(zk)), port: this.#options.port }
    this.#worker = new Worker({
      platform,
      logger,
      workerId: nodeId,
      listen: onLeaderless === undefined ? listen : undefined,
      queueSlots: this.#options.queues,
      onPools: () => this.#publishSoon(),
      network: links,
      slots: this.#options.slots,
      threads: this.#options.threads,
      maxTaskHeapMb: this.#options.maxTaskHeapMb,
      taskOutput: this.#options.taskOutput,
      labels: this.#options.labels,
      modules: this.#options.modules,
      imports: this.#options.threadImports,
      values: this.#values,
      newJobResponder: () =>
        new ChildJobResponder({
          zk,
          layout,
          platform,
          logger,
          network,
          valueStore: this.#values?.store,
          storedValues,
        }),
      health: this.#health,
      queues: () => this.#campaign?.queues,
      session: () => shareSession(zk.session),
      nodeSession: sessionOf(zk),
      officeToken: () => candidates.officeToken(),
      role: () =>
        this.#campaign?.report() ?? { role: 'worker', fencingToken: null, jobs: [], sickWorkers: [] },
    })
    await Promise.all([this.#worker.start(), this.#health.start()])
    this.#listening = this.#worker.endpoint ?? listen
    this.#values.start()
    const registry = registryWithoutProviders(zk, layout.root)
    const { endpoint } = this
    if (this.#options.isIdGiven)
      await refuseTwin({ zk, layout, registry, platform, network: links, nodeId, endpoint })
    const campaign = new Campaign({
      options: this.#options,
      zk,
      clusterId,
      network,
      links,
      candidates,
      registry,
      deathWatch: this.#deathWatch,
      values: this.#values,
      store,
      storeGuard,
      worker: this.#worker,
      health: this.#health,
      describe: () => this.#describe(),
      endpoints: { advertised: endpoint, own: this.#ownEndpoint },
      onRole: change => this.#onRole(change),
      onFailure: error => this.#fail(error),
    })
    this.#campaign = campaign
    await campaign.register()
    await this.#takePartitions(zk)
    // The agent counts the node as a cluster member once the node reports its first role.
    tellAgent({ type: 'role', nodeId, role: 'worker' })
    if (onLeaderless === undefined) return campaign.start()
    this.#dialer = new LeaderDialer({
      zk,
      layout,
      platform,
      logger: this.#logger,
      worker: this.#worker,
      onLeaderless,
    })
    await this.#dialer.start()
  }

  /** All pools of an application change at once when it blocks. */
  #publishSoon(): void {
    if (this.#isPublishing) return
    this.#isPublishing = true
    queueMicrotask(() => {
      this.#isPublishing = false
      this.#campaign?.publish()
    })
  }

  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#health.close()
      // The program's requests and the functions that hold a right may still need the cluster.
      const recipes = this.#zk && shutdownOf(this.#zk)
      if (recipes?.has('leave') === true) await this.#unlessHurried(recipes.runThrough('finish'))
      if (this.#worker !== undefined) await this.#leave(this.#worker)
      if (recipes?.has('handOver') === true) await this.#unlessHurried(recipes.runThrough('handOver'))
      this.#deathWatch?.close()
      this.#values?.close()
      await Promise.all([
        this.#dialer?.close(),
        this.#worker?.close(),
        this.#cluster?.close(),
        this.#rootWatch?.close(),
        this.#storeGuard?.close(),
      ])
      // The end of the session also removes the registration and the candidate.
      await this.#zk?.close()
      await this.#campaign?.ended
      await this.#awaitFolderCheck()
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
  async closeAfter(shutdown: JoinOptions['closeOnSignal']): Promise<void> {
    this.#isMember = false
    if (this.#zk !== undefined) await shutdownOf(this.#zk).beginExit()
    if (typeof shutdown === 'function')
      await this.#within("the program's own shutdown", async () => shutdown())
    await this.close()
  }

  /** The check writes a file, which would stay if the process exited now. */
  async #awaitFolderCheck(): Promise<void> {
    const check = this.#folderCheck
    if (check === undefined) return
    const limit = { timeoutMs: DISK_PATIENCE_MS }
    // A failure of the check has ended the start.
    await limited(this.#options.platform.clock, 'the disk', limit, signal => orAborted(check, signal)).catch(
      () => {},
    )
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

  async #takePartitions(zk: ZooKeeper): Promise<void> {
    const { layout, nodeId, partitions } = this.#options
    if (partitions === undefined) return
    const logger = this.#logger
    const share = new PartitionShare(
      () => partitionerOf(zk, layout, nodeId, { ...partitions, logger }),
      logger,
    )
    this.#partitions = share
    const follow = (): Promise<void> => (this.healthProblem === undefined ? share.take() : share.giveUp())
    this.#health.on('turned', () => void follow().catch((error: unknown) => this.#fail(error)))
    await follow()
  }

  /** Resolves when no work is left on this node, or after the drain timeout, and other hosts have its large values. */
  async #leave(worker: Worker): Promise<void> {
    const given = this.#within('the end of all partitions', async () => this.#partitions?.close())
    const left = this.#unlessHurried(worker.leave(this.#options.drainTimeoutMs))
    const handedOver = this.#values!.leave(left, this.#hurry.signal)
    await (this.#campaign?.leave(left) ?? left)
    await Promise.all([given, handedOver])
  }

  #unlessHurried(work: Promise<void>): Promise<void> {
    return orAborted(work, this.#hurry.signal).catch(() => {})
  }

  #closeAtOnce(): Promise<void> {
    this.#hurry.abort()
    return this.close()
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
    this.close().catch(() => this.#closed.reject(error))
  }

  /** The agent closes this session when the process dies, so it must know the latest id and password. */
  #tellAgent(zk: ZooKeeper): void {
    this.on('role', ({ role, fencingToken }) =>
      tellAgent({ type: 'role', nodeId: this.id, role, fencingToken: fencingToken?.toString() }),
    )
    this.#health.on('problem', () => tellAgent({ type: 'health', problem: this.healthProblem }))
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

  #describe(): ServiceDescription<WorkerPayload> {
    const { threads, labels, nodeId, priority } = this.#options
    const { slots, pools } = this.#worker!
    const { tasks, codeVersion, endpoint, healthProblem } = this
    const payload: WorkerPayload = {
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
    }
    const port = endpoint.port === 0 ? undefined : endpoint.port
    return { serviceName: WORKERS_SERVICE, id: nodeId, address: endpoint.host, port, payload }
  }

  #onRole(change: RoleChange): void {
    this.#worker!.reportRole()
    this.#logger.log('info', `role: ${change.role}`, { fencingToken: change.fencingToken })
    this.#events.emit('role', change)
  }
}
