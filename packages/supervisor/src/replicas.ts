import { deferred, MachineRunner, TypedEmitter, uuid, type Deferred } from '@conclave/core'
import type { CopyInfo, DiskState } from './machines/status.ts'
import type { AgentEvents } from './agent-events.ts'
import { isCommand } from './process/node-process.ts'
import { NextBootCheck } from './process/next-boot-check.ts'
import { ReplicaProcess, type ProcessContext } from './process/replica-process.ts'
import type { Coordinator, RestartResult } from './contract.ts'
import { StatusReader } from './status-reader.ts'
import type { StablePort, StablePortEvent } from './proxy/stable-port.ts'
import type { Crash } from './machines/failure-history.ts'
import { describePortOutage } from './machines/port-outage.ts'
import type { RestartOrder } from './machines/release-events.ts'
import type { ReplicaEvent } from './machines/replica-events.ts'
import type { ReplicaView } from './machines/replica-machine.ts'
import type { TableView } from './machines/replica-table.ts'
import {
  SupervisorMachine,
  type SupervisorEffect,
  type SupervisorEvent,
} from './machines/supervisor-machine.ts'

/** The agent waits at most this long for the end of a dead replica's sessions. Then it starts the next replica anyway. */
const MAX_HAND_OVER_MS = 1_000

const SPARED = {
  memory: 'the last healthy replica stays above its memory limit',
  check: 'the last healthy replica stays although it fails its check',
  retry: 'the rollback has failed again, so a rejected replica stays until the next try',
} as const

export interface ReplicasOptions extends ProcessContext {
  readonly stablePort: () => StablePort | undefined
  readonly coordinator: Coordinator
  readonly isProgramStopped: () => boolean
}

/** Executes the effects of the `SupervisorMachine`, and feeds it the events of the processes and of the stable port. */
export class Replicas {
  readonly events = new TypedEmitter<AgentEvents>()
  readonly views: StatusReader
  readonly table: TableView
  /** Why the stable port does not listen. */
  portProblem: string | undefined
  readonly nextBoot: NextBootCheck
  readonly #options: ReplicasOptions
  readonly #releases: SupervisorMachine['releases']
  readonly #isReplacing: (replica: ReplicaView) => boolean
  readonly #runner: MachineRunner<SupervisorEvent, SupervisorEffect>
  readonly #processes = new Map<ReplicaView, ReplicaProcess>()
  readonly #closedSessions = new WeakSet<ReplicaView>()
  /** Each time is converted once, because a time that jitters would rewrite the agent's record. */
  readonly #crashTimes = new WeakMap<Crash, number>()
  readonly #restarts = new Map<string, Deferred<RestartResult>>()
  readonly #closed = deferred()
  #hasServers = false
  /** Counts the port's openings, so that a late answer to an earlier `closePort` is ignored. */
  #openings = 0
  #turn: AbortController | undefined
  #isClosing = false

  constructor(options: ReplicasOptions) {
    const { random, clock } = options.platform
    const {
      name,
      listen,
      leaderTrial,
      failOpen = false,
      rollback = false,
      startOffline,
      graceMs,
      overlap,
      maxMemoryBytes,
      healing,
    } = options.options
    const supervisor = new SupervisorMachine(
      {
        isCommand: isCommand(options.options),
        hasStablePort: listen !== undefined,
        maxReplicas: options.ports.count,
        leaderTrial,
        failOpen,
        rollback,
        startOffline,
        graceMs,
        overlap,
        maxMemoryBytes,
        healing,
      },
      random,
    )
    this.#options = options
    this.table = supervisor.table
    this.#releases = supervisor.releases
    this.#isReplacing = replica => supervisor.isReplacing(replica)
    this.views = new StatusReader(supervisor, `${name ?? 'copy'}-${uuid(random).slice(0, 6)}-`)
    this.nextBoot = new NextBootCheck({
      clock,
      readChanged: () => options.files.changedAtBoot(this.#releases.good!),
      onChange: () => options.coordinator.onChange(),
    })
    this.#runner = new MachineRunner(supervisor, clock, {
      run: effect => this.#run(effect),
      wakeEvent: () => ({ type: 'woke' }),
    })
  }

  /** Each replica from its launch until its `exited` event. */
  get processes(): ReadonlyMap<ReplicaView, ReplicaProcess> {
    return this.#processes
  }

  step(event: SupervisorEvent): void {
    this.#runner.step(event)
    if (event.type === 'connection') this.#hasServers = event.hasServers
    this.#reportConnection()
  }

  /** A replica that started offline counts too, because it answers 503 on some routes until it has connected. */
  #reportConnection(): void {
    const { ready } = this.table
    const isConnected = this.#hasServers && !ready.some(({ reports }) => reports.awaitsCluster)
    const isCutOff = ready.some(({ reports }) => reports.isCutOff)
    this.#options.stablePort()?.setConnected?.(isConnected, isCutOff)
  }

  tell({ id }: ReplicaView, event: ReplicaEvent): void {
    this.step({ type: 'replica', id, event })
  }

  describe(): readonly CopyInfo[] {
    return this.views.describe(
      replica => this.#processes.get(replica)?.startedAtMs,
      crash => this.#wallTimeOf(crash),
    )
  }

  #wallTimeOf(crash: Crash): number {
    const { clock } = this.#options.platform
    const wallMs = this.#crashTimes.get(crash) ?? Math.round(clock.wallMs() - (clock.nowMs() - crash.atMs))
    this.#crashTimes.set(crash, wallMs)
    return wallMs
  }

  onPortEvent(event: StablePortEvent): void {
    if (event.type === 'bound') {
      this.portProblem = event.problem
      return this.#options.coordinator.onChange()
    }
    const replicas = [...this.#processes.keys()].filter(({ endpoint }) => endpoint?.port === event.port)
    if (event.type === 'answered') return this.step({ ...event, id: replicas.at(-1)?.id })
    for (const replica of replicas) this.tell(replica, event)
  }

  /** Remembers the release on disk as rejected, until a restart commits it. */
  distrustDisk(): void {
    const { files } = this.#options
    const { pinned, proven } = this.#releases
    if (pinned !== undefined) files.remember(proven!, files.onDisk())
  }

  inspectDisk(): DiskState | undefined {
    const { good, isAhead } = this.#releases
    return good && this.#options.files.inspect(good, isAhead)
  }

  /** A restart of any host has ended. This host's files may have its variables even if it has not tried them. */
  onOutcome(id: string, isCommitted: boolean): void {
    this.step({ type: 'outcome', id, isCommitted })
    if (!isCommitted) this.#checkNextBoot()
  }

  #checkNextBoot(): void {
    if (this.#releases.pinned !== undefined && !this.#isClosing) this.nextBoot.start()
  }

  /** Restarts this host alone. A restart that `close` interrupts has no failure. */
  async restart(
    times: Pick<RestartOrder, 'trialMs' | 'bakeMs' | 'allowLongPolls'>,
    signal: AbortSignal | undefined,
  ): Promise<RestartResult> {
    signal?.throwIfAborted()
    const id = uuid(this.#options.platform.random)
    const finished = deferred<RestartResult>()
    const cancel = (): void => this.step({ type: 'outcome', id, isCommitted: false })
    this.#restarts.set(id, finished)
    signal?.addEventListener('abort', cancel)
    this.step({ type: 'restart', id, ...times, awaitsCommit: false, isCanary: true })
    const closed = this.#closed.promise.then((): RestartResult => ({ warnings: [] }))
    const result = await Promise.race([finished.promise, closed])
    signal?.removeEventListener('abort', cancel)
    this.#restarts.delete(id)
    if (result.failure !== undefined) signal?.throwIfAborted()
    return result
  }

  /** Resolves when all replicas have ended. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.nextBoot.stop()
    this.step({ type: 'close' })
    await this.#closed.promise
    this.#runner.close()
  }

  #run(effect: SupervisorEffect): void {
    if ('replica' in effect) return this.#runFor(effect)
    const { logger, files, stablePort, coordinator } = this.#options
    switch (effect.type) {
      case 'route':
        this.#reportConnection()
        return stablePort()?.route(effect.endpoints, effect.standby, effect.restriction)
      case 'limitWaits':
        return stablePort()?.count?.({ waitLimits: effect.limits })
      case 'closePort':
        return void this.#closePort()
      case 'openPort':
        this.#openings++
        return stablePort()?.resumeListening?.()
      case 'decided':
        logger.log('info', `healer: ${effect.decision} for replica ${effect.place}: ${effect.reason}`)
        return this.events.emit('decision', effect)
      case 'repairing': {
        const { replica, problem } = effect.repair
        const fields = { place: replica.place, pid: replica.process?.pid, reason: problem }
        return logger.log('warn', 'the agent replaces a replica', fields)
      }
      case 'spared': {
        logger.log('warn', SPARED[effect.repair.cause], { reason: effect.failure })
        return coordinator.onChange()
      }
      case 'askTurn':
        return void this.#takeTurn()
      case 'endTurn':
        return this.#turn?.abort()
      case 'resolve':
        return void this.#resolve()
      case 'rollingBack':
        return logger.log('warn', 'the agent rolls back', { to: effect.to.path, reason: effect.failure })
      case 'remember':
        files.remember(effect.good, effect.rejected, effect.mayRetry)
        return coordinator.onChange()
      case 'warn':
        return logger.log('warn', effect.warning)
      case 'suspicion':
        if (effect.isSuspect)
          logger.log('warn', 'the restart pauses for a verdict, because failures have risen')
        return coordinator.onChange()
      case 'metered':
        return coordinator.onChange()
      case 'answer':
        coordinator.onAnswer({ id: effect.id, problem: effect.failure, warnings: effect.warnings })
        return coordinator.onChange()
      case 'settled':
        if (effect.failure !== undefined)
          logger.log('warn', 'a restart has failed', { error: effect.failure })
        for (const warning of effect.warnings) logger.log('warn', warning)
        if (effect.failure === undefined) this.nextBoot.stop()
        else this.#checkNextBoot()
        this.#restarts.get(effect.id)?.resolve(effect)
        return coordinator.onChange()
      case 'closed':
        return this.#closed.resolve()
    }
  }

  #runFor(effect: Extract<SupervisorEffect, { replica: unknown }>): void {
    const { replica } = effect
    const process = this.#processes.get(replica)!
    switch (effect.type) {
      case 'launch':
        return void this.#launch(replica)
      case 'probe':
        return void process.probe()
      case 'verdict': {
        const isProgramStopped = this.#options.isProgramStopped() || undefined
        const isReplaced = this.#isReplacing(replica) || undefined
        return process.publish({
          type: 'verdict',
          verdict: { ...effect.verdict, isProgramStopped, isReplaced },
        })
      }
      case 'handOver':
        return process.publish({
          type: 'handOver',
          election: effect.election,
          to: effect.to,
          awaitsProgress: true,
        })
      case 'drain':
        if (replica.ending !== undefined) process.endWatch()
        return void this.#drain(replica, effect.port)
      case 'askToEnd':
        return process.askToEnd(effect.graceMs)
      case 'kill':
        this.#options.logger.log(
          'warn',
          `the agent kills a replica that ${replica.ending!.frozenForMs === undefined ? 'hangs at startup' : 'froze'}`,
          { nodeId: replica.reports.member?.nodeId, pid: replica.process?.pid, reason: effect.reason },
        )
        return process.kill()
      case 'changed':
        return this.#onChanged(replica)
      case 'ended':
        return this.#onEnded(replica)
    }
  }

  async #resolve(): Promise<void> {
    const { files, options } = this.#options
    const { release, warnings } = await files.resolve()
    const serving = [...this.#processes].filter(([{ isUp }]) => isUp && isCommand(options))
    const replicas = await Promise.all(
      serving.map(async ([replica, { family }]) => ({ replica, ports: await family!.listeningPorts() })),
    )
    const outage = typeof release === 'string' ? [] : describePortOutage(replicas, this.table)
    this.step({ type: 'resolved', release, warnings: [...warnings, ...outage] })
  }

  async #closePort(): Promise<void> {
    const openings = this.#openings
    await this.#options.stablePort()?.stopListening()
    if (openings === this.#openings) this.step({ type: 'portClosed' })
  }

  async #takeTurn(): Promise<void> {
    const { signal } = (this.#turn = new AbortController())
    await this.#options.coordinator.takeTurn(signal)
    if (!signal.aborted) this.step({ type: 'turn' })
  }

  async #drain(replica: ReplicaView, port: number): Promise<void> {
    await this.#options.stablePort()?.drain(port, replica.ending === undefined)
    this.tell(replica, { type: 'drained' })
  }

  async #launch(replica: ReplicaView): Promise<void> {
    const { logger, coordinator, platform } = this.#options
    const process = new ReplicaProcess(
      replica,
      {
        ...this.#options,
        isLastGood: replica.release !== undefined && replica.release === this.#releases.pinned,
      },
      event => this.tell(replica, event),
      onDisk => this.step({ type: 'located', id: replica.id, onDisk }),
    )
    this.#processes.set(replica, process)
    const { exit, hasSurvivors } = await process.run()
    if (hasSurvivors)
      logger.log('warn', "a replica's process cannot be killed, so its sessions stay open", {
        pid: replica.process?.pid,
      })
    // End the sessions first: until then, the cluster may be without a leader.
    const handOver = hasSurvivors ? false : coordinator.endSessions(process.sessions.left)
    this.tell(replica, { type: 'exited', exit })
    const late = new Promise<false>(resolve => {
      platform.clock.setTimer(MAX_HAND_OVER_MS, () => resolve(false), { unref: true })
    })
    if (await Promise.race([handOver, late])) this.#closedSessions.add(replica)
    this.step({ type: 'released', id: replica.id })
  }

  #onChanged(replica: ReplicaView): void {
    const place = this.table.placeOf(replica)
    const isPending = replica.process === undefined && replica.ending === undefined
    if (place !== undefined && !isPending) this.events.emit('node', this.views.nodeOf(place))
    this.#options.coordinator.onChange()
  }

  #onEnded(replica: ReplicaView): void {
    const { place } = replica
    const pid = replica.process?.pid
    const { problem, frozenForMs, exit } = replica.ending!
    const sessionClosed = this.#closedSessions.has(replica)
    const { code, signal } = exit!
    this.#processes.delete(replica)
    this.#options.logger.log('info', 'a replica has exited', { place, pid, code, signal, sessionClosed })
    if (this.table.placeOf(replica)?.isUnusable) this.events.emit('unusable', { place, message: problem! })
    const frozen = frozenForMs === undefined ? {} : { frozenForMs }
    this.events.emit('exited', { place, pid, sessionClosed, problem, ...exit!, ...frozen })
    this.#options.coordinator.onChange()
  }
}
