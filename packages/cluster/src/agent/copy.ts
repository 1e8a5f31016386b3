import {
  acceptAgentLinks,
  AGENT_LINK_VARIABLE,
  ALIVE_MS,
  deferred,
  sleep,
  type AgentLinks,
  type Logger,
  type Platform,
  type ProcessFamily,
  type WorkingFolder,
} from '@conclave/core'
import { HealthMonitor } from '@conclave/discovery'
import type { AgentMessage } from './agent-messages.ts'
import type { AgentOptions, CommandAgentOptions } from './agent-options.ts'
import type { CopyPorts } from './copy-ports.ts'
import { CopyRoute } from './copy-route.ts'
import { CopySessions } from './copy-sessions.ts'
import { FreezeWatch } from './freeze-watch.ts'
import { isCommand, NodeProcess, type NodeExit } from './node-process.ts'
import { Stage, whyNotUp, type StartTimeout } from './readiness.ts'
import type { StablePort } from './stable-port.ts'

/** What all copies of an agent share. */
export interface CopyContext {
  readonly options: AgentOptions | CommandAgentOptions
  readonly cluster: string
  readonly platform: Platform
  readonly logger: Logger
  readonly folder: WorkingFolder
  readonly ports: CopyPorts
  readonly startTimeout: StartTimeout
  readonly findListener: (port: number) => Promise<string | undefined>
  readonly stablePort: () => StablePort | undefined
  readonly hasServers: () => boolean
  readonly onChange: (copy: Copy) => void
  /** The copy is frozen, or hangs in its start. */
  readonly onStuck: (copy: Copy) => void
}

/** Most modules are nodes, which soon say so. The grace of a command covers the three steps of `closeOnSignal`. */
const TIMES = {
  module: { firstProbeMs: 2_000, settleMs: 10_000, graceMs: 15_000 },
  command: { firstProbeMs: 50, settleMs: 3_000, graceMs: 35_000 },
} as const

/** The links of dead processes close at once. */
const LAST_MESSAGES_MS = 100

/** A program may open and close nodes for ever, so the agent lists only the newest. */
const MAX_NODES = 64

/** One run of the program, from its start to the end of all its processes. */
export class Copy {
  readonly place: number
  readonly sessions = new CopySessions()
  readonly startedAtMs: number
  /** Set if the agent has a stable port. */
  readonly route: CopyRoute | undefined
  state: 'starting' | 'up' | 'down' = 'starting'
  wasUp = false
  isStopping = false
  /** The agent has stopped the copy without a fault of the copy, so its exit is no failure. */
  isDismissed = false
  /** An operator has killed the copy, for example to watch a failover. */
  isKilledOnPurpose = false
  stage: Stage = Stage.runs
  port: number | undefined
  /** Set once the copy is a member of a cluster. */
  member: Extract<AgentMessage, { type: 'role' }> | undefined
  /** A copy has a node for each connection that works, in any of its processes. */
  nodeIds: readonly string[] = []
  /** Why the copy is not healthy, or why it has ended. */
  problem: string | undefined
  frozenForMs: number | undefined
  readonly #context: CopyContext
  readonly #expected: () => Stage
  readonly #times: (typeof TIMES)[keyof typeof TIMES]
  readonly #freeze: FreezeWatch
  readonly #spawned = deferred()
  readonly #ending = new AbortController()
  /** The paths of the elections that each thread leads. */
  readonly #elections = new Map<object, Set<string>>()
  #process: NodeProcess | undefined
  #monitor: HealthMonitor | undefined
  /** The thread whose node speaks for the copy. */
  #joiner: object | undefined
  #hasSettled = false
  /** What a copy does later, for example as a new leader, says nothing about a start. */
  #isYoung = true
  /** The time of the start so far, without outages of the servers. */
  #startMs = 0
  #isStopped = (): boolean => false

  constructor(place: number, expected: () => Stage, context: CopyContext) {
    this.place = place
    this.startedAtMs = context.platform.clock.wallMs()
    this.#expected = expected
    this.#context = context
    this.#times = isCommand(context.options) ? TIMES.command : TIMES.module
    this.#freeze = new FreezeWatch(context.options.healing?.maxSilenceMs)
    const port = context.stablePort()
    this.route = port && new CopyRoute(port, context.platform.clock, () => context.onChange(this))
  }

  get family(): ProcessFamily | undefined {
    return this.#process?.family
  }

  get pid(): number | undefined {
    return this.#process?.family.child.pid
  }

  /** Resolves when the process runs, or cannot be started. */
  get spawned(): Promise<void> {
    return this.#spawned.promise
  }

  get isHealthy(): boolean {
    return this.state === 'up' && !this.isStopping && this.problem === undefined
  }

  /** The paths of the user's elections that the copy leads. */
  get leads(): readonly string[] {
    return [...new Set([...this.#elections.values()].flatMap(paths => [...paths]))]
  }

  /** Resolves when all processes have ended. Never rejects. */
  async run(): NodeProcess['ended'] {
    const { options, platform, folder, ports } = this.#context
    let links: AgentLinks | undefined
    try {
      const port = (this.port = await ports.take())
      links = await acceptAgentLinks({
        onMessage: (message, thread) => this.#onMessage(message as AgentMessage, thread),
        onClose: thread => this.#onThreadEnded(thread),
      })
      const health = await options.health?.({ place: this.place, port })
      this.#monitor = health && new HealthMonitor(platform, health)
      if (this.isStopping) return { exit: { code: null, signal: 'SIGTERM' }, hasSurvivors: false }
      this.#process = new NodeProcess(options, {
        clock: platform.clock,
        folder,
        variables: { ...this.#variables(), [AGENT_LINK_VARIABLE]: links.address },
        label: options.name && `${options.name}.${this.place}`,
        askByLink: () => links!.askToEnd(),
        onMessage: message => this.#onMessage(message, this),
      })
      this.#spawned.resolve()
      this.#watch()
      return await this.#process.ended
    } catch (error) {
      return { exit: { code: null, signal: null, error: error as Error }, hasSurvivors: false }
    } finally {
      this.#endWatch()
      this.#spawned.resolve()
      await links?.close(LAST_MESSAGES_MS)
      this.route?.endHeartbeats()
      if (this.port !== undefined) ports.free(this.port)
      this.state = 'down'
    }
  }

  /** With a `problem`, the stop counts as a failure. */
  stop(problem?: string): void {
    if (this.isStopping || this.state === 'down') return
    this.problem = problem ?? this.problem
    this.isDismissed = problem === undefined
    this.isStopping = true
    this.#endWatch()
    const graceMs = this.#context.options.graceMs ?? this.#times.graceMs
    if (this.route === undefined) this.#askToEnd(graceMs)
    // This also takes the copy out of the routes, which must precede the drain.
    this.#context.onChange(this)
    void this.route?.drain(graceMs).then(() => this.#askToEnd(graceMs))
  }

  #askToEnd(graceMs: number): void {
    if (this.#process?.stop(graceMs) === false && this.wasUp)
      this.#context.logger.log(
        'warn',
        'a copy was killed, because Windows lets the agent ask only programs that use Conclave to stop',
      )
  }

  kill(): void {
    this.#endWatch()
    this.#process?.kill()
  }

  /** Signals all processes of the copy. */
  signal(name: NodeJS.Signals): void {
    this.isKilledOnPurpose ||= name === 'SIGKILL'
    this.#process?.family.signal(name)
  }

  #variables(): NodeJS.ProcessEnv {
    const { options, cluster } = this.#context
    const { connect, sessionTimeoutMs } = options
    return {
      ...(typeof connect === 'string' && { CONCLAVE_CONNECT: connect }),
      ...(sessionTimeoutMs !== undefined && { CONCLAVE_SESSION_TIMEOUT: `${sessionTimeoutMs}ms` }),
      CONCLAVE_CLUSTER: cluster,
      CONCLAVE_COPY: String(this.place),
      CONCLAVE_PORT: String(this.port),
      // A module may use a `PORT` that it inherits.
      ...(isCommand(options) && { PORT: String(this.port) }),
    }
  }

  #watch(): void {
    this.#monitor?.on('checked', ({ isHealthy, problem }) => {
      this.route?.setDoubt('failedCheck', problem !== undefined)
      if (isHealthy || this.state !== 'up') return this.#reach(Stage.runs)
      this.stop(`a check fails: ${problem}`)
    })
    void this.#monitor?.start()
    Promise.all([this.#watchStart(), this.#watchForFreeze()]).catch((error: unknown) => {
      if (!this.#ending.signal.aborted) throw error
    })
    this.#context.onChange(this)
  }

  #endWatch(): void {
    this.#ending.abort()
    this.#monitor?.close()
  }

  async #watchStart(): Promise<void> {
    const { platform, startTimeout, hasServers, findListener, onStuck } = this.#context
    const { signal } = this.#ending
    const limitMs = startTimeout.ms
    for (let ageMs = 0; this.#startMs < limitMs;) {
      const pauseMs =
        ageMs === 0 ? Math.min(this.#times.firstProbeMs, limitMs) : Math.min(50 + ageMs / 10, 1_000)
      await sleep(platform.clock, pauseMs, signal)
      ageMs += pauseMs
      // Without servers, another copy would get no further.
      if (hasServers()) this.#startMs += pauseMs
      const needsProbe = this.#lacksEndpoint || (this.stage < Stage.listens && this.#joiner === undefined)
      const host = needsProbe ? await findListener(this.port!) : undefined
      const listens = host !== undefined
      if (listens && this.route !== undefined) this.route.endpoint = { host, port: this.port! }
      signal.throwIfAborted()
      this.#hasSettled = ageMs >= Math.min(this.#times.settleMs, limitMs)
      this.#reach(listens ? Stage.listens : Stage.runs)
      if (this.wasUp && this.stage === Stage.announced) return
    }
    this.#isYoung = false
    // One of the first copies may have counted as up before the others showed what the program does.
    if (this.wasUp && (this.#monitor !== undefined || this.stage >= this.#expected())) return
    startTimeout.onExceeded(limitMs)
    this.problem = `it was not up after ${Math.round(limitMs)} ms: ${this.#whyNotUp()}`
    onStuck(this)
  }

  async #watchForFreeze(): Promise<void> {
    for (let isFrozen = false; !isFrozen;) {
      await sleep(this.#context.platform.clock, ALIVE_MS, this.#ending.signal)
      const isStopped = this.#isStopped()
      this.route?.setDoubt('stopped', isStopped)
      isFrozen = this.#freeze.check(isStopped)
    }
    this.frozenForMs = this.#freeze.maxSilenceMs
    this.problem = `it was frozen for ${this.frozenForMs} ms`
    this.#context.onStuck(this)
  }

  get #lacksEndpoint(): boolean {
    return this.route !== undefined && this.route.endpoint === undefined
  }

  #whyNotUp(): string | undefined {
    if (this.#lacksEndpoint) return `it does not listen on port ${this.port}, which it got in PORT`
    return whyNotUp({
      stage: this.stage,
      expected: this.#expected(),
      isJoining: this.#joiner !== undefined && this.member === undefined,
      hasSettled: this.#hasSettled,
      health: this.#monitor?.current,
    })
  }

  #reach(stage: Stage, hasChanged = false): void {
    if (this.#isYoung && stage > this.stage) {
      this.stage = stage
      if (this.wasUp) this.#context.startTimeout.onUp(this.#startMs)
    }
    const comesUp = !this.wasUp && !this.#ending.signal.aborted && this.#whyNotUp() === undefined
    if (comesUp) {
      this.state = 'up'
      this.wasUp = true
      this.#isStopped = this.#process!.family.watchForStops()
      this.#context.startTimeout.onUp(this.#startMs)
    }
    if (comesUp || hasChanged) this.#context.onChange(this)
  }

  /** `thread` is this object for the IPC channel. */
  #onMessage(message: AgentMessage, thread: object): void {
    const { options, cluster, logger } = this.#context
    const speaksForCopy = thread === this || thread === (this.#joiner ?? thread)
    switch (message.type) {
      case 'alive':
        // A module promises heartbeats only by opening its channel.
        if (thread === this || isCommand(options)) this.#freeze.onHeartbeat(thread)
        if (this.#freeze.isOldest(thread)) this.route?.onHeartbeat()
        return
      case 'mayBlock':
        this.#freeze.maxSilenceMs = Math.max(this.#freeze.maxSilenceMs, message.forMs)
        return
      case 'session':
        this.sessions.ofChannel = message
        return
      case 'opened':
        this.sessions.onOpened(thread, message)
        return this.#reach(Stage.connected)
      case 'released':
        return this.sessions.onReleased(thread, message.sessionId)
      case 'registered':
        return this.#reach(Stage.announced)
      case 'leading': {
        const paths = this.#elections.get(thread) ?? new Set<string>()
        if (message.isLeading) paths.add(message.election)
        else paths.delete(message.election)
        this.#elections.set(thread, paths)
        return this.#context.onChange(this)
      }
      case 'joining':
        if (!speaksForCopy) return
        this.#joiner = thread
        if (message.cluster !== cluster)
          logger.log('warn', 'a copy joins another cluster than its agent', { cluster: message.cluster })
        return
      case 'role':
        if (!this.nodeIds.includes(message.nodeId))
          this.nodeIds = [...this.nodeIds, message.nodeId].slice(-MAX_NODES)
        if (!speaksForCopy) return this.#context.onChange(this)
        this.member = message
        return this.#reach(Stage.announced, true)
      case 'health':
        if (!speaksForCopy || this.#ending.signal.aborted) return
        this.problem = message.problem && `a check fails: ${message.problem}`
        if (message.needsRestart === true) return this.stop()
        return this.#context.onChange(this)
      case 'unusable':
        this.problem = message.message
    }
  }

  #onThreadEnded(thread: object): void {
    this.sessions.onThreadEnded(thread)
    if (this.#freeze.isOldest(thread)) this.route?.endHeartbeats()
    this.#freeze.onEnded(thread)
    if (thread === this.#joiner) this.#joiner = undefined
    if (this.#elections.delete(thread)) this.#context.onChange(this)
  }
}

export function describeExit({ code, signal, error }: NodeExit): string {
  if (error !== undefined) return `it could not be started: ${error.message}`
  return signal === null ? `it ended with exit code ${code}` : `it was killed (${signal})`
}
