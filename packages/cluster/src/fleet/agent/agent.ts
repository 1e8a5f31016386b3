// An agent connects a `Supervisor` to the cluster. `Planner` turns the znodes into its plans, `Restarts` turns requests into its
// orders, and the agent's own znode publishes its snapshots.

import { setMaxListeners } from 'node:events'
import { availableParallelism, hostname } from 'node:os'
import { inspect } from 'node:util'
import { checkedTarget, hubOf, isRevocation, ZooKeeper } from '@conclave/client'
import {
  adaptLogger,
  checkOptions,
  ClosedError,
  deferred,
  Lifecycle,
  messageOf,
  nodePlatform,
  orAborted,
  UsageError,
  uuid,
  warnAloud,
  withFields,
  type Logger,
  type Platform,
} from '@conclave/core'
import { reachableAddress } from '@conclave/discovery'
import { PersistentNode } from '@conclave/recipes'
import {
  isCommand,
  Supervisor,
  type AgentEvents,
  type AgentNode,
  type HostPlan,
  type LeftSessions,
  type SupervisorSnapshot,
} from '@conclave/supervisor'
import { encodeAgentRecord, type StoredAgent } from '../records/agent-record.ts'
import { ensureCluster } from '../../base/znodes/access.ts'
import { ClusterLayout } from '../../base/znodes/layout.ts'
import { sessionOptions } from '../../connect/options.ts'
import { refuseOldNodes } from '../../connect/refuse-old-nodes.ts'
import { describeGoneFolder } from '../control/restart-checks.ts'
import { restartFailed, timesOf, type AgentRestartOptions } from '../control/restart-request.ts'
import { whyUnproven } from '../control/restart-bake.ts'
import { checkAgentOptions, type AgentOptions, type CommandAgentOptions } from './agent-options.ts'
import { endSessions } from './end-sessions.ts'
import { checkHubCluster } from './hub-cluster-check.ts'
import { joinOrResume } from './offline-start.ts'
import { PlanFile } from './plan-file.ts'
import { Planner } from './planner.ts'
import { Restarts } from './restarts.ts'

/**
 * Starts an agent, which keeps `nodes` replicas of `command` or `program` alive on this host. It closes the sessions of each replica
 * that dies, so that the others need not wait for the session timeout. Resolves when the agent is registered in the cluster,
 * or when it has started offline.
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

const supervisors = new WeakMap<Agent, Supervisor>()

/** Lets `up` reach what users of an agent must not see. @internal */
export function supervisorOf(agent: Agent): Pick<Supervisor, 'configure' | 'snapshot'> {
  return supervisors.get(agent)!
}

/** See `startAgent`. */
export class Agent {
  /** The name of the agent's znode. */
  readonly id: string
  readonly #options: AgentOptions | CommandAgentOptions
  readonly #platform: Platform
  readonly #logger: Logger
  readonly #layout: ClusterLayout
  readonly #supervisor: Supervisor
  readonly #planner: Planner
  /** Set with `startOffline`. */
  readonly #planFile: PlanFile | undefined
  readonly #warnAloud: (message: string) => void
  readonly #registered = deferred()
  readonly #revoked = deferred<Error>()
  readonly #lifecycle = new Lifecycle('the agent')
  /** Aborts when `close` begins. */
  readonly #closing = new AbortController()
  /** Aborts when all replicas have ended. */
  readonly #closed = new AbortController()
  #zk: ZooKeeper | undefined
  /** Where a replica listens if it follows `reachableAddress`. */
  #ownAddress: Promise<string | undefined> | undefined
  /** The agent's znode in the cluster. */
  #registration: PersistentNode | undefined
  #publishedRecord: string | undefined
  #isStopped = false
  #restarts: Restarts | undefined

  constructor(options: AgentOptions | CommandAgentOptions) {
    checkAgentOptions(options)
    options = { ...options, connect: checkedTarget(options.connect) }
    this.#options = options
    this.#platform = { ...nodePlatform, ...options.platform }
    this.id = options.agentId ?? `${hostname()}-${process.pid}-${uuid(this.#platform.random).slice(0, 8)}`
    const logger = adaptLogger(options.logger)
    this.#logger = withFields(logger, { agent: this.id })
    this.#warnAloud = message => warnAloud(logger, message)
    if (options.startOffline && isCommand(options)) this.#planFile = new PlanFile(options, this.#warnAloud)
    // Nobody has to await the registration.
    this.#registered.promise.catch(() => {})
    this.#layout = new ClusterLayout(options.cluster ?? 'default')
    // Allow any number of listeners, because the agent ends the sessions of many replicas at once.
    setMaxListeners(0, this.#closed.signal)
    const { connect, sessionTimeoutMs } = options
    this.#supervisor = new Supervisor({
      program: options,
      cluster: this.#layout.cluster,
      variables: {
        ...(typeof connect === 'string' && { CONCLAVE_CONNECT: connect }),
        ...(sessionTimeoutMs !== undefined && { CONCLAVE_SESSION_TIMEOUT: `${sessionTimeoutMs}ms` }),
      },
      coordinator: {
        endSessions: sessions => this.#endSessions(sessions),
        takeTurn: async release => this.#restarts?.takeTurn(release),
        ownAddress: async () => this.#ownAddress,
        onAnswer: answer => this.#restarts?.onAnswer(answer),
        onChange: () => this.#onChange(),
      },
      platform: this.#platform,
      logger: this.#logger,
    })
    supervisors.set(this, this.#supervisor)
    this.#planner = new Planner({
      layout: this.#layout,
      agentId: this.id,
      program: options.name,
      isCommand: isCommand(options),
      clock: this.#platform.clock,
      logger: this.#logger,
      isRestartRequested: () => this.#restarts?.isRequested !== false,
      onPlan: plan => this.#follow(plan),
    })
  }

  /** Starts the replicas. Resolves when the agent is registered, or when it has started offline. */
  async start(signal?: AbortSignal): Promise<void> {
    this.#lifecycle.start()
    const { nodes, listen, recipes } = this.#options
    if (nodes === undefined)
      throw new UsageError(
        'an agent needs the option `nodes`: how many replicas it keeps alive, such as nodes: 1',
      )
    // The caller's signal ends only this call, because an agent that has started offline must keep connecting.
    const caller = new AbortController()
    const abort = (): void => caller.abort(signal?.reason)
    const own = AbortSignal.any([caller.signal, this.#closing.signal])
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort)
    try {
      const opening = this.#supervisor.open()
      // Otherwise there is nothing to wait for, and the replicas of a module start within this call.
      if ((listen ?? recipes) !== undefined) await orAborted(opening, own)
      this.scale(nodes)
      await (this.#planFile === undefined ? this.#join(own) : this.#joinOrResume(this.#planFile, own))
      await orAborted(this.#supervisor.spawned(), own)
    } catch (error) {
      throw this.#closing.signal.reason ?? error
    } finally {
      signal?.removeEventListener('abort', abort)
    }
  }

  /** Resolves at the first plan, live or saved. */
  #joinOrResume(file: PlanFile, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      joinOrResume({
        saved: file.read(),
        join: () =>
          this.#join(signal).catch(async (error: unknown) => {
            if (!signal.aborted) await this.#leave()
            throw error
          }),
        resume: saved => {
          this.#planner.resume(saved)
          resolve()
        },
        warn: this.#warnAloud,
        platform: this.#platform,
        signal,
      }).then(resolve, (error: Error) => {
        if (isRevocation(error)) this.#onRevoked(error)
        reject(error)
      })
    })
  }

  /** Opens the session, registers the agent, and follows the cluster from then on. */
  async #join(signal: AbortSignal): Promise<void> {
    const { connect, name, outageMs, startOffline } = this.#options
    const connecting = ZooKeeper.connect(connect, {
      ...sessionOptions(this.#options),
      establishTimeoutMs: startOffline ? Infinity : outageMs,
      // Without a logger, the client's warnings go to the process.
      logger: this.#options.logger && this.#logger,
      signal,
    })
    const zk = await this.#unlessClosed(connecting)
    this.#zk = zk
    const onState = (): void => {
      const hasServers = zk.state === 'connected'
      const revocation = hubOf(zk)?.revocation
      if (hasServers) this.#ownAddress = reachableAddress(zk).catch(() => zk.localAddress)
      this.#supervisor.setConnected(hasServers)
      if (startOffline && revocation !== undefined) this.#onRevoked(revocation)
    }
    zk.on('state', onState)
    zk.on('state', change => {
      const { isStopped, isDrained } = this.#planner.assignment ?? {}
      if (change.state === 'lost' && change.cause !== undefined && (isStopped || isDrained))
        this.#warnAloud(
          `the servers have lost data, so the program may start here again; if so, repeat 'conclave ${isStopped ? 'stop' : 'drain'}'`,
        )
    })
    onState()
    // A node refuses old nodes itself.
    if (isCommand(this.#options) && hubOf(zk) === undefined)
      await orAborted(
        refuseOldNodes({ zk, layout: this.#layout, platform: this.#platform, logger: this.#logger }),
        signal,
      )
    await orAborted(this.#register(zk), signal)
    if (isCommand(this.#options) || name !== undefined) await orAborted(this.#planner.followFleet(zk), signal)
    else
      this.#planner
        .followLeader(zk, this.#closing.signal)
        .catch(this.#warn('the agent cannot follow the plan'))
    this.#restarts = new Restarts({
      zk,
      layout: this.#layout,
      agentId: this.id,
      program: name,
      supervisor: this.#supervisor,
      recipes: this.#options.recipes,
      logger: this.#logger,
      signal: this.#closing.signal,
      goneHosts: () => this.#planner.goneHosts,
      onChange: () => this.#planner.replan(),
    })
    this.#restarts.serve().catch(this.#warn('the agent cannot take requests to restart'))
    this.#registered.resolve()
  }

  /** The agent's znode disappears with the session. */
  async #leave(): Promise<void> {
    this.#registration = undefined
    await this.#zk?.close()
    await this.#planner.close()
  }

  #onRevoked(error: Error): void {
    if (this.#closing.signal.aborted) return
    this.#planFile!.remove()
    this.#warnAloud(
      'the hub has revoked the secret, so the agent deletes its saved plan and stops its replicas',
    )
    this.#closing.abort(error)
    void this.close().then(() => this.#revoked.resolve(error))
  }

  async #unlessClosed<Resource extends { close(): Promise<void> }>(
    opening: Promise<Resource>,
  ): Promise<Resource> {
    const resource = await opening
    if (this.#lifecycle.state === 'started') return resource
    await resource.close()
    throw new ClosedError('the agent')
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
    this.#registration = new PersistentNode(zk, path, {
      data: this.#record(this.#supervisor.snapshot()),
      ensureParent,
    })
    this.#registration.on('refused', warn)
    await this.#registration.start().catch(isCommand(this.#options) ? undefined : warn)
  }

  #warn(message: string): (error: unknown) => void {
    return error => this.#logger.log('warn', message, { error: messageOf(error) })
  }

  #follow(plan: HostPlan): void {
    this.#supervisor.follow(plan)
    // This follows the plan, so that no record shows a started program with the share of a stopped one.
    this.#isStopped = plan.isStopped === true
    this.#onChange()
  }

  /** Whether the agent runs its saved plan, because it has not reached a server since its start. See `startOffline`. */
  get isOffline(): boolean {
    return this.#planner.isOffline
  }

  /** Resolves when the agent is registered, which after an offline start is later than `start`. Rejects if it closes first. */
  get registered(): Promise<void> {
    return this.#registered.promise
  }

  /** With `startOffline`, the agent closes itself when the hub revokes its secret. This then resolves with the hub's error. */
  get revoked(): Promise<Error> {
    return this.#revoked.promise
  }

  /** Whether an operator has stopped the program on all hosts, with `conclave stop`. */
  get isStopped(): boolean {
    return this.#isStopped
  }

  /** How many replicas the agent keeps alive. */
  get size(): number {
    return this.#planner.size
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
    this.#planner.scale(size)
    this.#supervisor.order({ type: 'retry' })
  }

  /**
   * Replaces one replica at a time, leaders last. Each new replica must be up and stay healthy for `trialMs`.
   * Otherwise the call rejects with the code `RESTART_FAILED`, and the remaining replicas keep running. With `rollback`, it
   * first restores the replaced replicas. With `bakeMs`, the new replicas must also stand up to their real traffic.
   */
  restart(options: AgentRestartOptions = {}): Promise<void> {
    const restarting = this.#restart(options)
    // A caller need not await the result, because the agent logs each failure.
    restarting.catch(() => {})
    return restarting
  }

  async #restart(options: AgentRestartOptions): Promise<void> {
    checkOptions('restart', options, {
      trialMs: true,
      bakeMs: true,
      allowLongPolls: true,
      onWarning: true,
      signal: true,
    })
    const times = timesOf(options)
    if (this.#lifecycle.state === 'latent') return
    const { goneFolder } = this.#supervisor.inspectDisk() ?? {}
    if (times.bakeMs !== undefined && goneFolder !== undefined)
      throw restartFailed(`the restart has not begun: ${describeGoneFolder(goneFolder)}`)
    const { failure, warnings } = await this.#supervisor.restart(times, options.signal)
    for (const warning of warnings) options.onWarning?.(warning)
    if (failure !== undefined) throw restartFailed(failure)
    const { bake } = this.#supervisor.snapshot()
    const unproven = times.bakeMs === undefined ? undefined : bake && whyUnproven(bake)
    if (unproven !== undefined) (options.onWarning ?? this.#warnAloud)(unproven)
  }

  /** Every place, in order. */
  nodes(): readonly AgentNode[] {
    return this.#supervisor.snapshot().nodes
  }

  /**
   * Sends a signal to all processes of the replica with this `nodeId`. SIGTERM stops the replica in good order instead. Returns
   * `false` if there is no such replica.
   */
  signalCopy(name: string, signal: NodeJS.Signals): boolean {
    return this.#supervisor.signal(name, signal)
  }

  /** Calls the listener for each event of this name. Returns a function that removes the listener. */
  on<Name extends keyof AgentEvents>(name: Name, listener: (event: AgentEvents[Name]) => void): () => void {
    return this.#supervisor.on(name, listener)
  }

  /**
   * Shuts every replica down, by force after `graceMs`, and then closes the agent's own session. The leader ends last, so
   * that it can record the workers' last results.
   */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#closing.abort(new ClosedError('the agent'))
      this.#registered.reject(this.#closing.signal.reason)
      await this.#supervisor.close()
      this.#closed.abort(new ClosedError('the agent'))
      await this.#leave()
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
    const snapshot = this.#supervisor.snapshot()
    this.#savePlan(snapshot)
    if (snapshot.hasReadyService && !isCommand(this.#options) && !this.#planner.followsFleet)
      this.#planner.followFleet(this.#zk!).catch(this.#warn('the agent cannot follow the plan'))
    const record = this.#record(snapshot)
    if (record === this.#publishedRecord) return
    this.#publishedRecord = record
    // The registration reports refusals itself.
    this.#registration.setData(record).catch(() => {})
  }

  /** Call this before the agent's znode shows a change, so that a finished stop or drain outlasts a reboot. */
  #savePlan({ committed }: SupervisorSnapshot): void {
    const { assignment } = this.#planner
    if (assignment === undefined || committed === undefined) return
    const { aborted, reason } = this.#closing.signal
    // The share of an agent that shuts down says nothing about its next start.
    if (aborted && (isRevocation(reason) || !(assignment.isStopped || assignment.isDrained))) return
    this.#planFile?.save({ ...assignment, ...committed })
  }

  #record(snapshot: SupervisorSnapshot): string {
    const { nodes, copies, furtherNodes, onlyServes, rollout, health, traffic, bake, rejectedFolder } =
      snapshot
    const { inspection, bakeEndsAtMs } = this.#restarts ?? {}
    const { listen } = this.#options
    const record: StoredAgent = {
      program: this.#options.name,
      host: hostname(),
      pid: process.pid,
      capacity: availableParallelism(),
      nodes: nodes.flatMap(({ nodeId }) => nodeId ?? []),
      copies,
      memoryByPid: snapshot.memoryByPid,
      furtherNodes,
      runsService: isCommand(this.#options) || this.#planner.followsFleet,
      onlyServes,
      rollsBack: this.#options.rollback === true,
      rollout,
      isStopped: this.#isStopped || undefined,
      ownReplicas: this.#isStopped ? this.#planner.ownSize : undefined,
      health,
      listen: listen && { host: listen.host ?? '127.0.0.1', port: listen.port },
      reports: { inspection, traffic, bake, bakeEndsAtMs, rejectedFolder },
    }
    return encodeAgentRecord(record, this.#restarts?.answer)
  }
}
