// An agent keeps replicas of one program alive on its host. The machines in `supervisor` decide, and `Replicas` executes their
// effects on the processes in `process`. This file connects them to the cluster, which sets their number and asks for restarts.

import { setMaxListeners } from 'node:events'
import { availableParallelism, hostname } from 'node:os'
import { inspect } from 'node:util'
import { checkedTarget, hubOf, ZooKeeper } from '@conclave/client'
import {
  adaptLogger,
  checkOptions,
  ClosedError,
  Lifecycle,
  messageOf,
  nodePlatform,
  orAborted,
  sleep,
  UsageError,
  uuid,
  withFields,
  type Logger,
  type Platform,
} from '@conclave/core'
import { reachableAddress } from '@conclave/discovery'
import { PersistentNode, SharedValue } from '@conclave/recipes'
import {
  findListener,
  isCommand,
  MEMORY_INTERVAL_MS,
  portOpener,
  ReleaseFiles,
  ReplicaPorts,
  Replicas,
  USAGE_INTERVAL_MS,
  UsageMeter,
  type AgentEvents,
  type AgentNode,
  type LeftSessions,
  type StablePort,
} from '@conclave/supervisor'
import { sessionOptions } from '../connect/options.ts'
import { warnOfUnusedByAgent } from '../connect/unused-options.ts'
import { FleetView } from '../operations/fleet/fleet-view.ts'
import { releasesOf, restartIdAtStart } from '../operations/fleet/releases.ts'
import { restartFailed, trialOf, type AgentRestartOptions } from '../operations/fleet/restart-request.ts'
import {
  isSpared,
  readinessElsewhere,
  shareOf,
  type FleetState,
  type ListedAgent,
} from '../operations/fleet/shares.ts'
import { encodeAgentRecord, type StoredAgent } from '../base/members/agent-record.ts'
import { checkHubCluster } from './hub-cluster-check.ts'
import { ensureCluster } from '../base/znodes/access.ts'
import { decodePlan, NO_PLAN } from '../base/znodes/fleet-records.ts'
import { ClusterLayout } from '../base/znodes/layout.ts'
import { checkAgentOptions, type AgentOptions, type CommandAgentOptions } from './agent-options.ts'
import { endSessions } from './end-sessions.ts'
import { Restarts } from './restarts.ts'

/**
 * Starts an agent, which keeps `nodes` replicas of `command` or `program` alive on this host. It closes the sessions of each replica
 * that dies, so that the others need not wait for the session timeout. Resolves when the agent is registered in the cluster.
 */
export async function startAgent(options: AgentOptions | CommandAgentOptions): Promise<Agent> {
  const agent = new Agent(options)
  try {
    await agent.start(options.signal)
  } catch (error) {
    await agent.close()
    throw error
  }
  return agent
}

/** See `startAgent`. */
export class Agent {
  /** The name of the agent's znode. */
  readonly id: string
  readonly #options: AgentOptions | CommandAgentOptions
  readonly #platform: Platform
  readonly #logger: Logger
  readonly #layout: ClusterLayout
  readonly #replicas: Replicas
  readonly #files: ReleaseFiles
  readonly #usage: UsageMeter
  readonly #lifecycle = new Lifecycle('the agent')
  /** Aborts when `close` begins. */
  readonly #closing = new AbortController()
  /** Aborts when all replicas have ended. */
  readonly #closed = new AbortController()
  /** How many replicas this agent keeps alive while the cluster has no target. */
  #ownSize = 0
  /** How many replicas the cluster wants here. */
  #plannedSize: number | undefined
  /** The agent runs nothing until it has read the plan. */
  #awaitsPlan = false
  #drained: readonly string[] = []
  #zk: ZooKeeper | undefined
  /** Where a replica listens if it follows `reachableAddress`. */
  #ownAddress: Promise<string | undefined> | undefined
  /** The agent's znode in the cluster. */
  #registration: PersistentNode | undefined
  /** Set if the replicas need not be nodes. There may be no leader then, so the agent computes its own share. */
  #fleet: FleetView | undefined
  /** Set while autoscaling leaves this agent alone. */
  #spared: { readonly self: ListedAgent; readonly state: FleetState } | undefined
  #stablePort: StablePort | undefined
  #publishedRecord: string | undefined
  #hasOldLeader = false
  #isStopped = false
  #restarts: Restarts | undefined
  /** The latest state of the fleet, once the agent has chosen its first release from it. */
  #releaseState: FleetState | undefined

  constructor(options: AgentOptions | CommandAgentOptions) {
    checkAgentOptions(options)
    options = { ...options, connect: checkedTarget(options.connect) }
    this.#options = options
    this.#platform = { ...nodePlatform, ...options.platform }
    this.id = options.agentId ?? `${hostname()}-${process.pid}-${uuid(this.#platform.random).slice(0, 8)}`
    const logger = adaptLogger(options.logger)
    warnOfUnusedByAgent(options, logger)
    this.#logger = withFields(logger, { agent: this.id })
    this.#layout = new ClusterLayout(options.cluster ?? 'default')
    // Allow any number of listeners, because the agent ends the sessions of many replicas at once.
    setMaxListeners(0, this.#closed.signal)
    this.#usage = new UsageMeter(this.#platform.clock)
    this.#files = new ReleaseFiles(options, this.#layout.cluster, this.#logger)
    const { connect, sessionTimeoutMs } = options
    this.#replicas = new Replicas({
      variables: {
        ...(typeof connect === 'string' && { CONCLAVE_CONNECT: connect }),
        ...(sessionTimeoutMs !== undefined && { CONCLAVE_SESSION_TIMEOUT: `${sessionTimeoutMs}ms` }),
      },
      options,
      cluster: this.#layout.cluster,
      platform: this.#platform,
      logger: this.#logger,
      files: this.#files,
      ports: new ReplicaPorts(options.ports),
      findListener: async port => findListener(port, await this.#ownAddress),
      stablePort: () => this.#stablePort,
      endSessions: sessions => this.#endSessions(sessions),
      takeTurn: async release => this.#restarts?.takeTurn(release),
      isProgramStopped: () => this.#releaseState?.restarts?.isStopped === true,
      onChange: () => this.#onChange(),
    })
  }

  /** Starts the replicas, and resolves when the agent is registered. */
  async start(signal?: AbortSignal): Promise<void> {
    this.#lifecycle.start()
    if (this.#options.nodes === undefined)
      throw new UsageError(
        'an agent needs the option `nodes`: how many replicas it keeps alive, such as nodes: 1',
      )
    const { listen, name } = this.#options
    const openStablePort = this.#options.openStablePort ?? portOpener()
    if (listen !== undefined)
      this.#stablePort = await this.#unlessClosed(
        openStablePort(listen, this.#logger, event => this.#replicas.onPortEvent(event)),
      )
    void this.#watchUsage()
    const prepared = this.#files.prepare()
    // A command must not run on a drained host. Nodes get no work there, so they start at once.
    this.#awaitsPlan = isCommand(this.#options)
    if (!this.#awaitsPlan)
      this.#replicas.step({ type: 'started', release: this.#files.onDisk(), settledId: undefined })
    this.scale(this.#options.nodes)
    const connecting = ZooKeeper.connect(this.#options.connect, {
      ...sessionOptions(this.#options),
      establishTimeoutMs: this.#options.outageMs,
      // Without a logger, the client's warnings go to the process.
      logger: this.#options.logger && this.#logger,
      signal,
    })
    const zk = await this.#unlessClosed(connecting)
    this.#zk = zk
    const tellConnection = (): void => {
      const hasServers = zk.state === 'connected'
      if (hasServers) this.#ownAddress = reachableAddress(zk).catch(() => zk.localAddress)
      this.#replicas.step({ type: 'connection', hasServers })
    }
    zk.on('state', tellConnection)
    tellConnection()
    await orAborted(this.#register(zk), signal)
    await orAborted(prepared, signal)
    if (isCommand(this.#options) || name !== undefined) await orAborted(this.#followFleet(zk), signal)
    else this.#followPlan(zk).catch(this.#warn('the agent cannot follow the plan'))
    this.#restarts = new Restarts({
      zk,
      layout: this.#layout,
      agentId: this.id,
      program: name,
      replicas: this.#replicas,
      logger: this.#logger,
      signal: this.#closing.signal,
      onChange: () => {
        if (this.#releaseState !== undefined) this.#followReleases(this.#releaseState)
        this.#onChange()
      },
    })
    this.#restarts.serve().catch(this.#warn('the agent cannot take requests to restart'))
    await Promise.all([...this.#replicas.processes.values()].map(({ spawned }) => spawned))
  }

  async #unlessClosed<Resource extends { close(): Promise<void> }>(
    opening: Promise<Resource>,
  ): Promise<Resource> {
    const resource = await opening
    if (this.#lifecycle.state === 'started') return resource
    await resource.close()
    throw new ClosedError('the agent')
  }

  async #watchUsage(): Promise<void> {
    const { signal } = this.#closing
    const hasLimit = this.#options.maxMemoryBytes !== undefined
    for (let pauseMs = MEMORY_INTERVAL_MS; ; pauseMs = hasLimit ? MEMORY_INTERVAL_MS : USAGE_INTERVAL_MS) {
      await sleep(this.#platform.clock, pauseMs, signal).catch(() => {})
      if (signal.aborted) return
      const live = [...this.#replicas.processes].flatMap(([{ id, process, state }, { family }]) =>
        process?.pid === undefined || state === 'exited' ? [] : [[id, family!] as const],
      )
      const memory = await this.#usage.sample(new Map(live))
      if (hasLimit) this.#replicas.step({ type: 'measured', memory })
      this.#onChange()
    }
  }

  /** An agent of nodes keeps working if the registration fails. Only the cluster status is incomplete. */
  async #register(zk: ZooKeeper): Promise<void> {
    const warn = this.#warn('the agent could not register itself')
    // A hub creates its cluster itself.
    const ensureParent = async (): Promise<void> =>
      void (hubOf(zk) ?? (await ensureCluster(zk, this.#layout)))
    // No node would report wrong credentials.
    if (isCommand(this.#options))
      await (hubOf(zk) === undefined ? ensureParent() : checkHubCluster(zk, this.#layout.cluster))
    const path = `${this.#layout.agents}/${this.id}`
    const mayWait = this.#options.agentId !== undefined && hubOf(zk) !== undefined
    if (mayWait && (await zk.exists(path).catch(() => null)) !== null)
      this.#logger.log('warn', 'another session has the id of this agent', {
        advice: "without an operator's secret, the agent waits until that session ends",
      })
    this.#registration = new PersistentNode(zk, path, { data: this.#record(), ensureParent })
    this.#registration.on('refused', warn)
    await this.#registration.start().catch(isCommand(this.#options) ? undefined : warn)
  }

  #warn(message: string): (error: unknown) => void {
    return error => this.#logger.log('warn', message, { error: messageOf(error) })
  }

  async #followPlan(zk: ZooKeeper): Promise<void> {
    for await (const { data } of new SharedValue(zk, this.#layout.plan).observe({
      signal: this.#closing.signal,
    })) {
      if (this.#fleet !== undefined) return
      const { agents, spared } = decodePlan(data)
      this.#plan(spared?.includes(this.id) ? undefined : agents[this.id], [])
    }
  }

  async #followFleet(zk: ZooKeeper): Promise<void> {
    this.#fleet = new FleetView(zk, this.#layout, this.#options.name)
    await this.#fleet.start(state => {
      this.#warnOfOldLeader(state)
      // Between two sessions, the agent is not in the list.
      const self = state.agents.find(({ agentId }) => agentId === this.id)
      if (self === undefined) return
      this.#spared = isSpared(self, state.settings.target) ? { self, state } : undefined
      if (isCommand(this.#options)) this.#followReleases(state)
      const share = shareOf(self, this.size, state, this.#ownSize)
      this.#replicas.step({ type: 'fleet', ...readinessElsewhere(self, share, state) })
      this.#plan(share, state.settings.drained)
      // This follows the plan, so that no record shows a started program with the share of a stopped one.
      this.#isStopped = state.restarts?.isStopped === true
      this.#onChange()
    }, this.#warn('the settings of the fleet are not applied'))
    this.#onChange()
  }

  /** Tells the supervisor what the other hosts run. The first call chooses the release to start with. */
  #followReleases(state: FleetState): void {
    const { name: program } = this.#options
    const { agents, restarts = { hosts: [] } } = state
    const peers = agents.filter(agent => agent.program === program && agent.agentId !== this.id)
    const others = peers.flatMap(releasesOf)
    const { last } = restarts
    const { comparesFolders } = this.#files
    if (this.#releaseState === undefined) {
      const first = this.#files.first(last)
      const restartId = restartIdAtStart(
        { host: hostname(), folder: first.info.folder, comparesFolders },
        restarts,
        others,
      )
      const release = { ...first, info: { ...first.info, restartId } }
      this.#replicas.step({ type: 'started', release, settledId: restartId })
    }
    this.#releaseState = state
    const isRestarting =
      this.#restarts?.isRequested !== false || peers.some(({ rollout }) => rollout !== undefined)
    this.#replicas.step({ type: 'fleetReleases', last, others, comparesFolders, isRestarting })
  }

  #warnOfOldLeader({ plan, hasCandidates }: FleetState): void {
    const isOld = hasCandidates && plan !== NO_PLAN && plan.programs === undefined
    if (isOld && !this.#hasOldLeader && this.#options.name !== undefined)
      this.#logger.log(
        'warn',
        'the leader is older than 0.7.0, so it neither shows nor autoscales named programs',
        {
          advice: 'upgrade the hub or the nodes',
        },
      )
    this.#hasOldLeader = isOld
  }

  #plan(size: number | undefined, drained: readonly string[]): void {
    if (!this.#awaitsPlan && size === this.#plannedSize && drained.join('\n') === this.#drained.join('\n'))
      return
    this.#awaitsPlan = false
    this.#plannedSize = size
    this.#drained = drained
    this.#desire()
  }

  #desire(): void {
    if (this.#awaitsPlan) return
    this.#replicas.step({
      type: 'desired',
      count: this.size,
      vacant: this.#replicas.views.placesNamed(this.#drained),
    })
    this.#onChange()
  }

  /** Whether an operator has stopped the program on all hosts, with `conclave stop`. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** How many replicas the agent keeps alive. */
  get size(): number {
    return this.#awaitsPlan ? 0 : (this.#plannedSize ?? this.#ownSize)
  }

  /**
   * Changes how many replicas the agent keeps alive. Surplus replicas leave gracefully. If the cluster has a target
   * (`Cluster.scale`), `size` applies only after the target is removed. An unnamed service under a range is exempt.
   */
  scale(size: number): void {
    if (!Number.isSafeInteger(size) || size < 0)
      throw new UsageError(
        `an agent's number of \`nodes\` must be a whole number from 0, it is ${inspect(size)}`,
      )
    this.#ownSize = size
    if (this.#spared !== undefined) this.#plannedSize = shareOf(this.#spared.self, size, this.#spared.state)
    this.#desire()
  }

  /**
   * Replaces one replica at a time, leaders last. Each new replica must be up and stay healthy for `trialMs`.
   * Otherwise the call rejects with the code `RESTART_FAILED`, and the remaining replicas keep running. With `rollback`, it
   * first restores the replaced replicas.
   */
  restart(options: AgentRestartOptions = {}): Promise<void> {
    const restarting = this.#restart(options)
    // A caller need not await the result, because the agent logs each failure.
    restarting.catch(() => {})
    return restarting
  }

  async #restart(options: AgentRestartOptions): Promise<void> {
    checkOptions('restart', options, { trialMs: true, signal: true })
    const trialMs = trialOf(options)
    if (this.#lifecycle.state === 'latent') return
    const failure = await this.#replicas.restart(trialMs, options.signal)
    if (failure !== undefined) throw restartFailed(failure)
  }

  /** Every place, in order. */
  nodes(): readonly AgentNode[] {
    return this.#replicas.views.nodes()
  }

  /**
   * Sends a signal to all processes of the replica with this `nodeId`. SIGTERM stops the replica in good order instead. Returns
   * `false` if there is no such replica.
   */
  signalCopy(name: string, signal: NodeJS.Signals): boolean {
    const { processes, views } = this.#replicas
    const replica = [...processes.keys()].find(each => each.state !== 'exited' && views.nameOf(each) === name)
    if (replica === undefined) return false
    if (signal === 'SIGKILL') this.#replicas.tell(replica, { type: 'killedOnPurpose' })
    if (signal === 'SIGTERM') this.#replicas.tell(replica, { type: 'stop' })
    else processes.get(replica)!.family?.signal(signal)
    return true
  }

  /** Calls the listener for each event of this name. Returns a function that removes the listener. */
  on<Name extends keyof AgentEvents>(name: Name, listener: (event: AgentEvents[Name]) => void): () => void {
    return this.#replicas.events.on(name, listener)
  }

  /**
   * Shuts every replica down, by force after `graceMs`, and then closes the agent's own session. The leader ends last, so
   * that it can record the workers' last results.
   */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#closing.abort(new ClosedError('the agent'))
      await this.#replicas.close()
      await this.#stablePort?.close()
      this.#closed.abort(new ClosedError('the agent'))
      // The znode of the agent disappears with the session.
      await this.#zk?.close()
      await this.#fleet?.close()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #endSessions(sessions: LeftSessions): Promise<boolean> {
    return endSessions(sessions, {
      connect: this.#options.connect,
      session: sessionOptions(this.#options),
      platform: this.#platform,
      logger: this.#logger,
      zk: this.#zk,
      signal: this.#closed.signal,
    })
  }

  #onChange(): void {
    if (this.#registration === undefined) return
    if (
      this.#fleet === undefined &&
      this.#replicas.table.ready.some(({ reports }) => reports.member === undefined)
    )
      this.#followFleet(this.#zk!).catch(this.#warn('the agent cannot follow the plan'))
    const record = this.#record()
    if (record === this.#publishedRecord) return
    this.#publishedRecord = record
    // The registration reports refusals itself.
    this.#registration.setData(record).catch(() => {})
  }

  #record(): string {
    const health = this.#replicas.views.health(this.#platform.clock.nowMs())
    const record: StoredAgent = {
      program: this.#options.name,
      host: hostname(),
      pid: process.pid,
      capacity: availableParallelism(),
      nodes: this.nodes().flatMap(({ nodeId }) => nodeId ?? []),
      copies: this.#replicas.describe(),
      furtherNodes: this.#replicas.views.furtherNodes(),
      runsService: isCommand(this.#options) || this.#fleet !== undefined,
      onlyServes: this.#replicas.views.onlyServes,
      rollsBack: this.#options.rollback === true,
      rollout: this.#replicas.views.rollout,
      isStopped: this.#isStopped || undefined,
      ownReplicas: this.#isStopped ? this.#ownSize : undefined,
      health: {
        ...health,
        problem: (this.size > 0 && this.#replicas.portProblem) || health.problem,
        ...this.#usage.total,
      },
    }
    return encodeAgentRecord(record, this.#restarts?.answer)
  }
}
