// An agent keeps copies of one program alive on its host. `HealerMachine` decides when they start, and `Replicas` runs them. Each
// `Copy` watches its own processes. This file connects them to the cluster, which sets their number and asks for restarts.

import { setMaxListeners } from 'node:events'
import { availableParallelism, hostname } from 'node:os'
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
  WorkingFolder,
  type Logger,
  type Platform,
} from '@conclave/core'
import { PersistentNode, SharedValue } from '@conclave/recipes'
import { sessionOptions } from '../connect/options.ts'
import { warnOfUnusedByAgent } from '../connect/unused-options.ts'
import { FleetView } from '../operations/fleet/fleet-view.ts'
import {
  serveRestarts,
  trialOf,
  type RestartAnswer,
  type AgentRestartOptions,
} from '../operations/fleet/restart-request.ts'
import { isSpared, shareOf, type FleetState, type ListedAgent } from '../operations/fleet/shares.ts'
import { encodeAgentRecord, type StoredAgent } from '../base/members/agent-record.ts'
import { ensureCluster } from '../base/znodes/access.ts'
import { decodePlan, NO_PLAN } from '../base/znodes/fleet-records.ts'
import { ClusterLayout } from '../base/znodes/layout.ts'
import type { AgentEvents, AgentNode } from './agent-events.ts'
import { checkAgentOptions, type AgentOptions, type CommandAgentOptions } from './agent-options.ts'
import { CopyPorts, findListener } from './copy-ports.ts'
import type { CopySessions } from './copy-sessions.ts'
import { MEMORY_INTERVAL_MS, MemoryLimit } from './memory-limit.ts'
import { isCommand } from './node-process.ts'
import { Replicas } from './replicas.ts'
import { StartTimeout } from './readiness.ts'
import { RollingRestart } from './rolling-restart.ts'
import type { StablePort } from './stable-port.ts'
import { USAGE_INTERVAL_MS, UsageMeter } from './usage-meter.ts'

/**
 * Starts an agent, which keeps `nodes` copies of `command` or `program` alive on this host. It closes the sessions of each copy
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
  readonly #places: Replicas
  readonly #ports: CopyPorts
  readonly #startTimeout: StartTimeout
  readonly #usage: UsageMeter
  readonly #lifecycle = new Lifecycle('the agent')
  /** Aborts when `close` begins. */
  readonly #closing = new AbortController()
  /** Aborts when all copies have ended. */
  readonly #closed = new AbortController()
  /** How many copies this agent keeps alive while the cluster has no target. */
  #ownSize = 0
  /** How many copies the cluster wants here. */
  #plannedSize: number | undefined
  #drained: readonly string[] = []
  #zk: ZooKeeper | undefined
  /** The agent's znode in the cluster. */
  #registration: PersistentNode | undefined
  /** Set if the copies need not be nodes. There may be no leader then, so the agent computes its own share. */
  #fleet: FleetView | undefined
  /** Set while autoscaling leaves this agent alone. */
  #spared: { readonly self: ListedAgent; readonly state: FleetState } | undefined
  #stablePort: StablePort | undefined
  #publishedRecord: string | undefined
  #hasOldLeader = false
  #lastRestart: Promise<unknown> = Promise.resolve()
  #restartAnswer: RestartAnswer | undefined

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
    // Allow any number of listeners, because the agent ends the sessions of many copies at once.
    setMaxListeners(0, this.#closed.signal)
    this.#ports = new CopyPorts(options.ports)
    this.#startTimeout = new StartTimeout(options.healing?.startTimeoutMs)
    this.#usage = new UsageMeter(this.#platform.clock)
    this.#places = new Replicas({
      options,
      cluster: this.#layout.cluster,
      platform: this.#platform,
      logger: this.#logger,
      folder: new WorkingFolder(),
      ports: this.#ports,
      startTimeout: this.#startTimeout,
      findListener: port => findListener(port, this.#zk?.localAddress),
      stablePort: () => this.#stablePort,
      hasServers: () => this.#zk?.state === 'connected',
      endSessions: sessions => this.#endSessions(sessions),
      onChange: () => this.#onChange(),
    })
  }

  /** Starts the copies, and resolves when the agent is registered. */
  async start(signal?: AbortSignal): Promise<void> {
    this.#lifecycle.start()
    const { listen, openStablePort, name } = this.#options
    if (listen !== undefined)
      this.#stablePort = await this.#unlessClosed(openStablePort!(listen, this.#logger, () => {}))
    void this.#watchUsage()
    // A command must not run on a drained host. Nodes get no work there, so they start at once.
    if (isCommand(this.#options)) this.#plannedSize = 0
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
    await orAborted(this.#register(zk), signal)
    if (isCommand(this.#options) || name !== undefined) await orAborted(this.#followFleet(zk), signal)
    else this.#followPlan(zk).catch(this.#warn('the agent cannot follow the plan'))
    serveRestarts(zk, this.#layout, {
      agentId: this.id,
      signal: this.#closing.signal,
      restart: options => this.restart(options),
      answer: answer => ((this.#restartAnswer = answer), this.#onChange()),
    }).catch(this.#warn('the agent cannot take requests to restart'))
    await Promise.all(this.#places.running.map(({ spawned }) => spawned))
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
    const { maxMemoryBytes: maxBytes } = this.#options
    const { signal } = this.#closing
    const limit =
      maxBytes === undefined
        ? undefined
        : new MemoryLimit(this.#places, {
            maxBytes,
            logger: this.#logger,
            clock: this.#platform.clock,
            replaceBeside: (copy, problem) =>
              this.#enqueueRestart(() => this.#newRestart({ trialMs: 0 }).replaceBeside(copy, problem)),
          })
    const intervalMs = limit === undefined ? USAGE_INTERVAL_MS : MEMORY_INTERVAL_MS
    for (let pauseMs = MEMORY_INTERVAL_MS; ; pauseMs = intervalMs) {
      await sleep(this.#platform.clock, pauseMs, signal).catch(() => {})
      if (signal.aborted) return
      const memory = await this.#usage.sample(this.#places.running)
      limit?.enforce(memory)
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
    if (isCommand(this.#options)) await ensureParent()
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
      this.#plan(shareOf(self, this.size, state, this.#ownSize), state.settings.drained)
    }, this.#warn('the settings of the fleet are not applied'))
    this.#onChange()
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
    if (size === this.#plannedSize && drained.join('\n') === this.#drained.join('\n')) return
    this.#plannedSize = size
    this.#drained = drained
    this.#places.desire(this.size, drained)
  }

  /** How many copies the agent keeps alive. */
  get size(): number {
    return this.#plannedSize ?? this.#ownSize
  }

  /**
   * Changes how many copies the agent keeps alive. Surplus copies leave gracefully. If the cluster has a target
   * (`Cluster.scale`), `size` applies only after the target is removed. An unnamed service under a range is exempt.
   */
  scale(size: number): void {
    if (!Number.isSafeInteger(size) || size < 0) throw new UsageError(`an agent cannot run ${size} nodes`)
    this.#ownSize = size
    if (this.#spared !== undefined) this.#plannedSize = shareOf(this.#spared.self, size, this.#spared.state)
    this.#places.desire(this.size, this.#drained)
  }

  /**
   * Replaces one copy at a time, leaders last. Each new copy must be up and stay healthy for `trialMs`.
   * Otherwise the call rejects with the code `RESTART_FAILED`, and the remaining copies keep running.
   */
  restart(options: AgentRestartOptions = {}): Promise<void> {
    const restarting = this.#enqueueRestart(() => this.#restart(options), options.signal)
    restarting.catch(this.#warn('a restart has failed'))
    return restarting
  }

  /** Restarts take turns. If two replaced the same copy, the slower restart would stop the successor without an overlap. */
  #enqueueRestart(run: () => Promise<void>, signal?: AbortSignal): Promise<void> {
    const restarting = orAborted(this.#lastRestart, signal).then(run)
    this.#lastRestart = Promise.allSettled([this.#lastRestart, restarting]).then(() => {})
    return restarting
  }

  async #restart(options: AgentRestartOptions): Promise<void> {
    checkOptions('restart', options, { trialMs: true, signal: true })
    await this.#newRestart(options)
      .run()
      .catch((error: unknown) => {
        if (!this.#closing.signal.aborted) throw error
      })
    this.#places.history.onDeployed()
    this.#onChange()
  }

  #newRestart(options: AgentRestartOptions): RollingRestart {
    const closing = this.#closing.signal
    return new RollingRestart(this.#places, {
      clock: this.#platform.clock,
      trialMs: trialOf(options),
      startTimeoutMs: this.#startTimeout.ms,
      isListening: async port => (await findListener(port, this.#zk?.localAddress)) !== undefined,
      canOverlap: listens => this.#ports.hasSpare && (this.#options.overlap ?? listens),
      signal: AbortSignal.any([closing, options.signal ?? closing]),
    })
  }

  /** Every place, in order. */
  nodes(): readonly AgentNode[] {
    return this.#places.nodes()
  }

  /**
   * Sends a signal to all processes of the copy with this `nodeId`. SIGTERM stops the copy in good order instead. Returns
   * `false` if there is no such copy.
   */
  signalCopy(name: string, signal: NodeJS.Signals): boolean {
    const copy = this.#places.running.find(
      each => each.state !== 'down' && this.#places.nameOf(each) === name,
    )
    if (signal === 'SIGTERM') copy?.stop()
    else copy?.signal(signal)
    return copy !== undefined
  }

  /** Calls the listener for each event of this name. Returns a function that removes the listener. */
  on<Name extends keyof AgentEvents>(name: Name, listener: (event: AgentEvents[Name]) => void): () => void {
    return this.#places.events.on(name, listener)
  }

  /**
   * Shuts every copy down, by force after `graceMs`, and then closes the agent's own session. The leader ends last, so
   * that it can record the workers' last results.
   */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#closing.abort(new ClosedError('the agent'))
      // A load balancer tries another host after a refused connection, but passes a 503 on.
      await this.#stablePort?.stopListening()
      await this.#places.close()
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

  #endSessions(sessions: CopySessions): Promise<boolean> {
    return sessions.end({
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
      this.#places.running.some(({ isHealthy, member }) => isHealthy && member === undefined)
    )
      this.#followFleet(this.#zk!).catch(this.#warn('the agent cannot follow the plan'))
    const record = this.#record()
    if (record === this.#publishedRecord) return
    this.#publishedRecord = record
    // The registration reports refusals itself.
    this.#registration.setData(record).catch(() => {})
  }

  #record(): string {
    const record: StoredAgent = {
      program: this.#options.name,
      host: hostname(),
      pid: process.pid,
      capacity: availableParallelism(),
      nodes: this.nodes().flatMap(({ nodeId }) => nodeId ?? []),
      copies: this.#places.describe(),
      furtherNodes: this.#places.furtherNodes(),
      runsService: isCommand(this.#options) || this.#fleet !== undefined,
      onlyServes: this.#places.onlyServes,
      health: { ...this.#places.health(), ...this.#usage.total },
    }
    return encodeAgentRecord(record, this.#restartAnswer)
  }
}
