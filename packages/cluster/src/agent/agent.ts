import { availableParallelism, hostname } from 'node:os'
import { ZooKeeper, type SessionCredentials } from '@conclave/client'
import {
  adaptLogger,
  checkOptions,
  ClosedError,
  Lifecycle,
  MachineRunner,
  messageOf,
  nodePlatform,
  TypedEmitter,
  UsageError,
  uuid,
  withFields,
  type Logger,
  type OptionNames,
  type Platform,
} from '@conclave/core'
import { PersistentNode, SharedValue } from '@conclave/recipes'
import { ensureCluster } from '../znodes/access.ts'
import { endSession } from '../death/end-session.ts'
import { credentialsOf } from '../members/member-process.ts'
import { decodePlan } from '../znodes/fleet-records.ts'
import { ClusterLayout } from '../znodes/layout.ts'
import { sessionOptions, type ClusterOptions } from '../connect/options.ts'
import { USAGE_EXIT_CODE, type AgentMessage } from './agent-messages.ts'
import type { AgentRecord } from '../members/agent-record.ts'
import {
  HealerMachine,
  type HealerDecision,
  type HealerEffect,
  type HealerEvent,
  type HealerOptions,
} from './healer-machine.ts'
import { NodeProcess, type NodeExit, type NodeProgram } from './node-process.ts'

/** The connection options apply to the agent's own session. */
export interface AgentOptions extends NodeProgram, ClusterOptions {
  /** How many nodes to keep alive on this host. */
  readonly nodes: number
  /** The name of the agent's znode. Default: the host name, the pid and a random part. */
  readonly agentId?: string | undefined
  /**
   * How long a node may take to shut down before the agent kills it. Default 15,000 ms, which is longer than the
   * `drainTimeoutMs` of nodes.
   */
  readonly graceMs?: number | undefined
  /** When and how often the agent restarts nodes. */
  readonly healing?: HealerOptions | undefined
}

/** One place of an agent, and the node in it. */
export interface AgentNode {
  readonly place: number
  /**
   * `starting`: the process runs and has not joined yet. `up`: the node is a member of the cluster. `down`: the process
   * has ended, and the agent will start another. `unusable`: the node can never work as it was started, so the agent
   * does not replace it.
   */
  readonly state: 'starting' | 'up' | 'down' | 'unusable'
  readonly pid?: number | undefined
  readonly nodeId?: string | undefined
  readonly role?: 'leader' | 'worker' | undefined
  /** Set only for a leader. */
  readonly fencingToken?: bigint | undefined
  /** How many processes were started at this place after the first one. */
  readonly restarts: number
}

/** The events of an agent. */
export interface AgentEvents {
  /** A place changed: its state, or the role of its node. */
  node: AgentNode
  /**
   * A process ended, and the agent closed its session. `sessionClosed` is `false` if there was no session left to
   * close, or if no server could be reached.
   */
  exited: {
    readonly place: number
    readonly pid?: number | undefined
    readonly sessionClosed: boolean
    /** Set if the agent killed the process because its event loop had not run for this long. */
    readonly frozenForMs?: number
  } & NodeExit
  /** A node can never work as it was started. `message` is the reason that the node gave. */
  unusable: { readonly place: number; readonly message: string }
  decision: HealerDecision
}

const DEFAULT_GRACE_MS = 15_000
const DEFAULT_MAX_SILENCE_MS = 20_000

/** The agent waits at most this long for the end of a dead node's session. Then it starts the next node anyway. */
const MAX_HAND_OVER_MS = 1_000

/**
 * Starts an agent, which keeps `nodes` processes of `program` alive on this host. It closes the session of each process
 * that dies, so that the other nodes need not wait for the session timeout. Resolves when the agent is registered in
 * the cluster. The nodes start at the same time.
 */
export async function startAgent(options: AgentOptions): Promise<Agent> {
  const agent = new Agent(options)
  try {
    await agent.start(options.signal)
  } catch (error) {
    await agent.close()
    throw error
  }
  return agent
}

interface Place {
  node: AgentNode
  process: NodeProcess | undefined
  session: SessionCredentials | undefined
  message: string | undefined
  frozenForMs?: number
}

const OPTIONS: OptionNames<AgentOptions> = {
  nodes: true,
  agentId: true,
  graceMs: true,
  healing: true,
  program: true,
  args: true,
  env: true,
  execArgv: true,
  connect: true,
  cluster: true,
  sessionTimeoutMs: true,
  auth: true,
  cron: true,
  store: true,
  openS3: true,
  storeFolder: true,
  valueStore: true,
  logger: true,
  platform: true,
  signal: true,
  sasl: true,
  tls: true,
  maxStallMs: true,
}

/** See `startAgent`. */
export class Agent {
  /** The name of the agent's znode. */
  readonly id: string
  readonly #options: AgentOptions
  readonly #platform: Platform
  readonly #logger: Logger
  readonly #layout: ClusterLayout
  readonly #healer: MachineRunner<HealerEvent, HealerEffect>
  readonly #places = new Map<number, Place>()
  readonly #emitter = new TypedEmitter<AgentEvents>()
  readonly #lifecycle = new Lifecycle('the agent')
  readonly #closing = new AbortController()
  /** The hand-overs in progress. Each one ends a dead node's session. */
  readonly #handOvers = new Set<Promise<unknown>>()
  /** How many nodes this agent keeps alive while the leader has no plan for it. */
  #ownSize = 0
  /** How many nodes the leader wants here. */
  #plannedSize: number | undefined
  #zk: ZooKeeper | undefined
  /** The agent's znode in the cluster. */
  #registration: PersistentNode | undefined

  constructor(options: AgentOptions) {
    checkOptions('startAgent', options, OPTIONS)
    this.#options = options
    this.#platform = { ...nodePlatform, ...options.platform }
    this.id = options.agentId ?? `${hostname()}-${process.pid}-${uuid(this.#platform.random).slice(0, 8)}`
    this.#logger = withFields(adaptLogger(options.logger), { agent: this.id })
    this.#layout = new ClusterLayout(options.cluster ?? 'default')
    const healer = new HealerMachine(this.#platform.random, options.healing)
    this.#healer = new MachineRunner(healer, this.#platform.clock, {
      run: effect => this.#run(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
  }

  /** Starts the nodes, and resolves when the agent is registered. */
  async start(signal?: AbortSignal): Promise<void> {
    this.#lifecycle.start()
    this.scale(this.#options.nodes)
    const zk = await ZooKeeper.connect(this.#options.connect, {
      ...sessionOptions(this.#options),
      logger: this.#logger,
      signal,
    })
    if (this.#lifecycle.state !== 'started') {
      await zk.close()
      throw new ClosedError('the agent')
    }
    this.#zk = zk
    await this.#register(zk)
    void this.#followPlan(zk)
  }

  /** The agent keeps working if the registration fails. Only the cluster status is incomplete. */
  async #register(zk: ZooKeeper): Promise<void> {
    const warn = (error: unknown): void =>
      this.#logger.log('warn', 'the agent could not register itself', { error: messageOf(error) })
    this.#registration = new PersistentNode(zk, `${this.#layout.agents}/${this.id}`, {
      data: JSON.stringify(this.#record()),
      ensureParent: async () => void (await ensureCluster(zk, this.#layout)),
    })
    this.#registration.on('refused', warn)
    await this.#registration.start().catch(warn)
  }

  /** Follows the leader's plan. Without it, the agent keeps its own number of nodes. */
  async #followPlan(zk: ZooKeeper): Promise<void> {
    try {
      for await (const { data } of new SharedValue(zk, this.#layout.plan).observe({
        signal: this.#closing.signal,
      })) {
        const planned = decodePlan(data).agents[this.id]
        if (planned === this.#plannedSize) continue
        this.#plannedSize = planned
        this.#healer.step({ type: 'desired', count: this.size })
      }
    } catch (error) {
      this.#logger.log('warn', 'the agent cannot follow the plan', { error: messageOf(error) })
    }
  }

  /** How many nodes the agent keeps alive. */
  get size(): number {
    return this.#plannedSize ?? this.#ownSize
  }

  /**
   * Changes how many nodes the agent keeps alive. Surplus nodes leave gracefully. If the cluster has a target
   * (`Cluster.scale`), `size` applies only after the target is removed.
   */
  scale(size: number): void {
    if (!Number.isSafeInteger(size) || size < 0) throw new UsageError(`an agent cannot run ${size} nodes`)
    this.#ownSize = size
    this.#healer.step({ type: 'desired', count: this.size })
  }

  /** Replaces every node gracefully, the leader last. Resolves when the old processes have ended. */
  async restart(): Promise<void> {
    const places = [...this.#places.values()]
    const leaders = places.filter(({ node }) => node.role === 'leader')
    for (const group of [places.filter(place => !leaders.includes(place)), leaders]) {
      if (this.#lifecycle.state !== 'started') return
      const ends = group.filter(({ process }) => process !== undefined).map(place => this.#untilExited(place))
      for (const { node } of group) this.#healer.step({ type: 'outdated', place: node.place })
      await Promise.all(ends)
    }
  }

  /** Every place, in order. */
  nodes(): readonly AgentNode[] {
    return [...this.#places.values()].map(({ node }) => node)
  }

  /** Calls the listener for each event of this name. Returns a function that removes the listener. */
  on<Name extends keyof AgentEvents>(name: Name, listener: (event: AgentEvents[Name]) => void): () => void {
    return this.#emitter.on(name, listener)
  }

  /**
   * Shuts every node down, by force after `graceMs`, and then closes the agent's own session. The leader ends last, so
   * that it can record the workers' last results.
   */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#healer.close()
      await this.#stopAll(({ node }) => node.role !== 'leader')
      await this.#stopAll(() => true)
      this.#closing.abort(new ClosedError('the agent'))
      await Promise.all(this.#handOvers)
      // The znode of the agent disappears with the session.
      await this.#zk?.close()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #stopAll(isMeant: (place: Place) => boolean): Promise<void> {
    const running = [...this.#places.values()].filter(place => place.process !== undefined && isMeant(place))
    const ends = running.map(place => this.#untilExited(place))
    for (const place of running) place.process!.stop(this.#options.graceMs ?? DEFAULT_GRACE_MS)
    await Promise.all(ends)
  }

  #untilExited({ node }: Place): Promise<void> {
    return new Promise(resolve => {
      const off = this.#emitter.on('exited', ({ place }) => place === node.place && (off(), resolve()))
    })
  }

  #run(effect: HealerEffect): void {
    switch (effect.type) {
      case 'launch':
        return this.#launch(effect.place)
      case 'stop':
        return this.#places.get(effect.place)?.process?.stop(this.#options.graceMs ?? DEFAULT_GRACE_MS)
      case 'kill':
        return this.#places.get(effect.place)?.process?.kill()
      case 'decided':
        this.#logger.log('info', `healer: ${effect.decision} at place ${effect.place}: ${effect.reason}`)
        return this.#emitter.emit('decision', effect)
    }
  }

  #launch(index: number): void {
    const restarts = (this.#places.get(index)?.node.restarts ?? -1) + 1
    const place: Place = {
      node: { place: index, state: 'starting', restarts },
      process: undefined,
      session: undefined,
      message: undefined,
    }
    this.#places.set(index, place)
    const { clock } = this.#platform
    const { maxSilenceMs = DEFAULT_MAX_SILENCE_MS } = this.#options.healing ?? {}
    place.process = new NodeProcess(
      this.#options,
      { clock, maxSilenceMs },
      {
        onSilent: () => {
          const { nodeId, pid } = place.node
          const reason = `its event loop has not run for ${maxSilenceMs} ms`
          this.#logger.log('warn', 'the agent kills a node that froze', { nodeId, pid, reason })
          place.frozenForMs = maxSilenceMs
          this.#healer.step({ type: 'silent', place: index })
        },
        onMessage: message => this.#onMessage(place, message),
        onExit: exit => this.#onExit(place, exit),
      },
    )
    const { pid } = place.process
    this.#change(place, { pid })
  }

  #onMessage(place: Place, message: AgentMessage): void {
    switch (message.type) {
      case 'session':
        place.session = credentialsOf(message)
        break
      case 'role': {
        const { nodeId, role, fencingToken } = message
        this.#change(place, {
          state: 'up',
          nodeId,
          role,
          fencingToken: fencingToken === undefined ? undefined : BigInt(fencingToken),
        })
        this.#healer.step({ type: 'reported', place: place.node.place })
        break
      }
      case 'unusable':
        place.message = message.message
        break
      // `NodeProcess` handles heartbeats.
      case 'alive':
    }
  }

  /** Close the dead node's session first: until then, the cluster may be without a leader. */
  #onExit(place: Place, exit: NodeExit): void {
    const handOver = this.#endSession(place.session)
    const { place: index, pid, restarts } = place.node
    place.process = undefined
    const isUsage = exit.code === USAGE_EXIT_CODE
    place.node = { place: index, state: isUsage ? 'unusable' : 'down', restarts }
    this.#change(place, {})
    this.#track(handOver)
    this.#track(
      Promise.race([handOver, this.#afterHandOverTime()]).then(sessionClosed => {
        const { code, signal } = exit
        this.#logger.log('info', 'a node has ended', { place: index, pid, code, signal, sessionClosed })
        this.#healer.step({ type: 'exited', place: index, how: isUsage ? 'usage' : 'died' })
        if (isUsage) {
          const message =
            place.message ?? `the process at place ${index} ended with exit code ${USAGE_EXIT_CODE}`
          this.#emitter.emit('unusable', { place: index, message })
        }
        const frozen = place.frozenForMs === undefined ? {} : { frozenForMs: place.frozenForMs }
        this.#emitter.emit('exited', { place: index, pid, sessionClosed, ...exit, ...frozen })
      }),
    )
  }

  #track(handOver: Promise<unknown>): void {
    this.#handOvers.add(handOver)
    void handOver.finally(() => this.#handOvers.delete(handOver))
  }

  #afterHandOverTime(): Promise<false> {
    return new Promise(resolve =>
      this.#platform.clock.setTimer(MAX_HAND_OVER_MS, () => resolve(false), { unref: true }),
    )
  }

  /** Resolves with `false` if the session had already ended, or if no server could be reached. */
  async #endSession(session: SessionCredentials | undefined): Promise<boolean> {
    if (session === undefined) return false
    return endSession(session, {
      connect: this.#options.connect,
      session: sessionOptions(this.#options),
      platform: this.#platform,
      logger: this.#logger,
      zk: this.#zk,
      signal: this.#closing.signal,
    })
  }

  #change(place: Place, change: Partial<AgentNode>): void {
    place.node = { ...place.node, ...change }
    this.#emitter.emit('node', place.node)
    // The registration reports refusals itself.
    this.#registration?.setData(JSON.stringify(this.#record())).catch(() => {})
  }

  #record(): AgentRecord {
    const nodes = this.nodes().flatMap(({ nodeId }) => (nodeId === undefined ? [] : [nodeId]))
    return { host: hostname(), pid: process.pid, capacity: availableParallelism(), nodes }
  }
}
