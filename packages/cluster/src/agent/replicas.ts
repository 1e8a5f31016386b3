import { deferred, MachineRunner, orAborted, TypedEmitter, uuid } from '@conclave/core'
import type { CopyInfo, FurtherNode, ProgramHealth } from '../base/members/agent-record.ts'
import type { AgentEvents, AgentNode } from './agent-events.ts'
import { USAGE_EXIT_CODE } from './agent-messages.ts'
import { Copy, describeExit, type CopyContext } from './copy.ts'
import type { CopySessions } from './copy-sessions.ts'
import { FailureHistory } from './failure-history.ts'
import { HealerMachine, type HealerEffect, type HealerEvent } from './healer-machine.ts'
import { isCommand } from './node-process.ts'
import { commonStage, sharedStage, Stage } from './readiness.ts'

/** The agent waits at most this long for the end of a dead copy's sessions. Then it starts the next copy anyway. */
const MAX_HAND_OVER_MS = 1_000
/** The agent's znode contains the problem of each copy. */
const MAX_PROBLEM_CHARS = 500
/** A copy may lead an election for each of many shards. */
const MAX_LISTED_ELECTIONS = 8

export interface ReplicasOptions extends Omit<CopyContext, 'onChange' | 'onStuck'> {
  readonly endSessions: (sessions: CopySessions) => Promise<boolean>
  readonly onChange: () => void
}

/** One numbered instance of the program. Its copies follow each other, and users see its number as `place`. */
interface Replica {
  readonly copy: Copy
  readonly restarts: number
  /** The latest copy here that was up. */
  lastUp?: Copy | undefined
  /** How far the next copy must get. It is fixed when `lastUp` begins to end, before others take over its roles. */
  expected?: Stage | undefined
  isUnusable?: boolean
}

/** Runs the copies of an agent as the healer decides. During a restart, a further copy can run beside the copy of a place. */
export class Replicas {
  readonly events = new TypedEmitter<AgentEvents>()
  readonly history = new FailureHistory()
  readonly #options: ReplicasOptions
  readonly #healer: MachineRunner<HealerEvent, HealerEffect>
  readonly #places = new Map<number, Replica>()
  /** Each copy from its launch until its `exited` event. */
  readonly #running = new Set<Copy>()
  /** The failure of a copy on trial stops a restart, but is no outage. */
  readonly #installed = new WeakSet<Copy>()
  readonly #namePrefix: string
  #count = 0
  #vacant: readonly number[] = []
  #hasWorked = false
  #hasJoined = false
  #restarts = 0
  #changed = deferred()

  constructor(options: ReplicasOptions) {
    const { random, clock } = options.platform
    this.#options = options
    this.#namePrefix = `${options.options.name ?? 'copy'}-${uuid(random).slice(0, 6)}-`
    this.#healer = new MachineRunner(new HealerMachine(random, options.options.healing), clock, {
      run: effect => this.#run(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
  }

  /** The present copy of each place that should have one. */
  get wanted(): readonly Copy[] {
    return this.#sorted
      .map(({ copy }) => copy)
      .filter(({ place }) => place < this.#count && !this.#vacant.includes(place))
  }

  /** The copies that take requests. A copy on trial is not among them. */
  get ready(): readonly Copy[] {
    return this.wanted.filter(({ isHealthy, route }) => isHealthy && route?.isOpen !== false)
  }

  get running(): readonly Copy[] {
    return [...this.#running]
  }

  /** See `StoredAgent.onlyServes`. A program behind a stable port counts as a service before its first copy. */
  get onlyServes(): boolean {
    return !this.#hasJoined && (this.#hasWorked || this.#options.options.listen !== undefined)
  }

  get #sorted(): readonly Replica[] {
    return [...this.#places.values()].sort((a, b) => a.copy.place - b.copy.place)
  }

  /** Keeps `count` places. Those whose names are drained stay vacant. */
  desire(count: number, drained: readonly string[]): void {
    this.#count = count
    this.#vacant = drained
      .filter(name => name.startsWith(this.#namePrefix))
      .map(name => Number(name.slice(this.#namePrefix.length)))
    this.#healer.step({ type: 'desired', count, vacant: this.#vacant })
    this.#notify()
  }

  /** Stops the copy of this place, and then starts another. */
  replace(place: number): void {
    this.#healer.step({ type: 'outdated', place })
  }

  /** Starts a copy that the healer does not replace. */
  startBeside(place: number, atLeast: Stage = Stage.runs): Copy {
    const { lastUp, expected } = this.#places.get(place) ?? {}
    const common = expected ?? commonStage(this.#stages())
    // In a new place, a program may wait for the leadership before it listens.
    const learned = lastUp === undefined ? commonStage([common, Stage.connected]) : common
    const copy = new Copy(place, () => Math.max(atLeast, learned, this.#sharedStage()) as Stage, {
      ...this.#options,
      onChange: () => this.#onChange(copy),
      onStuck: () => this.#onStuck(copy),
    })
    this.#running.add(copy)
    void this.#follow(copy)
    return copy
  }

  /** Makes this the copy of its place. */
  install(copy: Copy): void {
    const { lastUp, expected, restarts = -1 } = this.#places.get(copy.place) ?? {}
    this.#places.set(copy.place, { copy, restarts: restarts + 1, lastUp, expected })
    this.#installed.add(copy)
    if (restarts >= 0) this.#restarts++
    if (copy.wasUp) this.#onChange(copy)
  }

  /** Resolves when the condition holds after a change of a copy or a place. */
  async until(condition: () => boolean, signal?: AbortSignal): Promise<void> {
    while (!condition()) await orAborted(this.#changed.promise, signal)
  }

  /** The leader ends last, so that it can record the workers' last results. */
  async close(): Promise<void> {
    this.#healer.close()
    for (const copies of [this.running.filter(({ member }) => member?.role !== 'leader'), this.running]) {
      for (const copy of copies) copy.stop()
      await this.until(() => !copies.some(copy => this.#running.has(copy)))
    }
  }

  nameOf({ member, place, state }: Copy): string {
    return member === undefined || state === 'down' ? this.#namePrefix + place : member.nodeId
  }

  nodes(): readonly AgentNode[] {
    return this.#sorted.map(place => this.#nodeOf(place))
  }

  /** For the agent's znode. */
  describe(): readonly CopyInfo[] {
    return [...new Set([...this.#sorted.map(({ copy }) => copy), ...this.#running])].map(copy => {
      const { place, pid, port, startedAtMs, state, isStopping, member, leads } = copy
      const restarts = this.#places.get(place)?.restarts ?? 0
      const known = {
        name: this.nameOf(copy),
        place,
        restarts,
        problem: copy.problem?.slice(0, MAX_PROBLEM_CHARS),
      }
      if (state === 'down')
        return { ...known, isNode: false, state: this.#vacant.includes(place) ? 'drained' : state }
      return {
        ...known,
        isNode: member !== undefined,
        state: isStopping ? 'stopping' : state,
        pid,
        port,
        startedAtMs,
        leads: leads.length === 0 ? undefined : leads.slice(0, MAX_LISTED_ELECTIONS),
      }
    })
  }

  health(): ProgramHealth {
    const { wanted, history } = this
    return {
      desired: this.#count - this.#vacant.filter(place => place < this.#count).length,
      ready: this.ready.length,
      restarts: this.#restarts,
      failures: history.failures,
      lastFailure: history.lastFailure?.slice(0, MAX_PROBLEM_CHARS),
      problem: history.judge(wanted, this.#options.platform.clock.nowMs())?.slice(0, MAX_PROBLEM_CHARS),
    }
  }

  /** Returns the further nodes of all running copies, each with its copy's name. */
  furtherNodes(): readonly FurtherNode[] {
    return this.running.flatMap(copy => {
      const name = this.nameOf(copy)
      return copy.nodeIds.filter(nodeId => nodeId !== name).map((nodeId): FurtherNode => [nodeId, name])
    })
  }

  #nodeOf({ copy, restarts, isUnusable }: Replica): AgentNode {
    const { place, state, pid, port, problem, member } = copy
    if (state === 'down') return { place, state: isUnusable ? 'unusable' : state, restarts, problem }
    const nodeId = state === 'up' ? this.nameOf(copy) : undefined
    const fencingToken = member?.fencingToken === undefined ? undefined : BigInt(member.fencingToken)
    return { place, state, restarts, pid, port, problem, nodeId, role: member?.role, fencingToken }
  }

  #stages(): readonly Stage[] {
    return this.#sorted.flatMap(({ lastUp }) => lastUp?.stage ?? [])
  }

  /** Only some copies of a module may join the cluster. */
  #sharedStage(): Stage {
    if (!isCommand(this.#options.options)) return Stage.runs
    return sharedStage(this.wanted.filter(({ isHealthy }) => isHealthy).map(({ stage }) => stage))
  }

  #placeOf(copy: Copy): Replica | undefined {
    const place = this.#places.get(copy.place)
    return place?.copy === copy ? place : undefined
  }

  #run(effect: HealerEffect): void {
    switch (effect.type) {
      case 'launch':
        return this.install(this.startBeside(effect.place))
      case 'stop':
        return this.#places.get(effect.place)?.copy.stop()
      case 'kill':
        return this.#places.get(effect.place)?.copy.kill()
      case 'decided':
        this.#options.logger.log(
          'info',
          `healer: ${effect.decision} at place ${effect.place}: ${effect.reason}`,
        )
        return this.events.emit('decision', effect)
    }
  }

  #onChange(copy: Copy): void {
    this.#hasJoined ||= copy.nodeIds.length > 0
    const place = this.#placeOf(copy)
    if (place !== undefined) {
      if (copy.wasUp && place.lastUp !== copy) {
        Object.assign(place, { lastUp: copy, expected: undefined })
        this.#hasWorked = true
        this.#healer.step({ type: 'reported', place: copy.place })
      }
      if (copy.wasUp && (copy.isStopping || copy.state === 'down'))
        place.expected ??= commonStage(this.#stages())
      this.events.emit('node', this.#nodeOf(place))
    }
    this.#notify()
  }

  #onStuck(copy: Copy): void {
    const { place, pid, member, problem: reason, frozenForMs } = copy
    const message = `the agent kills a node that ${frozenForMs === undefined ? 'hangs in its start' : 'froze'}`
    this.#options.logger.log('warn', message, { nodeId: member?.nodeId, pid, reason })
    if (this.#placeOf(copy) !== undefined) this.#healer.step({ type: 'silent', place, reason })
    // The healer knows no further copy, and is deaf while the agent closes.
    copy.kill()
  }

  async #follow(copy: Copy): Promise<void> {
    const { options, logger, endSessions } = this.#options
    const { exit, hasSurvivors } = await copy.run()
    const { place: index, pid, frozenForMs } = copy
    if (hasSurvivors)
      logger.log('warn', 'a process of a copy cannot be killed, so its sessions stay', { pid })
    // End the sessions first: until then, the cluster may be without a leader.
    const handOver = hasSurvivors ? Promise.resolve(false) : endSessions(copy.sessions)
    // A shell reports SIGTERM as exit code 143.
    const isOrderly = copy.isStopping && (exit.code === 0 || exit.code === 143 || exit.signal === 'SIGTERM')
    if (!isOrderly) copy.problem ??= describeExit(exit)
    if (!copy.isDismissed && this.#installed.has(copy))
      this.history.onFailure(
        index,
        copy.problem!,
        this.#options.platform.clock.nowMs(),
        copy.isKilledOnPurpose,
      )
    // In a program that has worked, the cause is in its surroundings, and may pass.
    const isUnusable = (): boolean => exit.code === USAGE_EXIT_CODE && !isCommand(options) && !this.#hasWorked
    const place = this.#placeOf(copy)
    if (place !== undefined) place.isUnusable = isUnusable()
    this.#onChange(copy)
    const sessionClosed = await Promise.race([handOver, this.#afterHandOverTime()])
    const { code, signal } = exit
    logger.log('info', 'a node has ended', { place: index, pid, code, signal, sessionClosed })
    this.#running.delete(copy)
    if (place !== undefined)
      this.#healer.step({ type: 'exited', place: index, how: isUnusable() ? 'usage' : 'died' })
    if (isUnusable()) this.events.emit('unusable', { place: index, message: copy.problem! })
    const frozen = frozenForMs === undefined ? {} : { frozenForMs }
    this.events.emit('exited', {
      place: index,
      pid,
      sessionClosed,
      problem: copy.problem,
      ...exit,
      ...frozen,
    })
    this.#notify()
  }

  #afterHandOverTime(): Promise<false> {
    return new Promise(resolve =>
      this.#options.platform.clock.setTimer(MAX_HAND_OVER_MS, () => resolve(false), { unref: true }),
    )
  }

  #notify(): void {
    for (const [index, { copy }] of this.#places)
      if (index >= this.#count && !this.#running.has(copy)) this.#places.delete(index)
    this.#options.stablePort()?.route(this.ready.flatMap(({ route }) => route?.endpoint ?? []))
    this.#changed.resolve()
    this.#changed = deferred()
    this.#options.onChange()
  }
}
