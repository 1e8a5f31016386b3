// The only way into this package. The machines in `machines` decide, and `Replicas` executes their effects on the processes in
// `process` and on the stable port in `proxy`. Nothing here needs a server.

import { ClosedError, sleep, type Logger, type Platform } from '@conclave/core'
import type { AgentEvents } from './agent-events.ts'
import type { Coordinator, HostPlan, RestartResult, SupervisorOrder, SupervisorSnapshot } from './contract.ts'
import type { RestartOrder } from './machines/release-events.ts'
import type { Release } from './machines/release.ts'
import type { DiskState } from './machines/status.ts'
import { portOpener } from './port-opener.ts'
import type { LiveOptions, ProgramOptions } from './process/program-options.ts'
import { ReleaseFiles } from './process/release-files.ts'
import { findListener, ReplicaPorts } from './process/replica-ports.ts'
import { MEMORY_INTERVAL_MS, USAGE_INTERVAL_MS, UsageMeter } from './process/usage-meter.ts'
import type { StablePort } from './proxy/stable-port.ts'
import { Replicas } from './replicas.ts'

export interface SupervisorOptions {
  readonly program: ProgramOptions
  readonly cluster: string
  /** These variables tell each replica how to connect. */
  readonly variables: Readonly<Record<string, string>>
  readonly coordinator: Coordinator
  readonly platform: Platform
  readonly logger: Logger
}

/** Keeps the replicas of one program alive on this host. It runs nothing before its first plan. @internal */
export class Supervisor {
  readonly #options: SupervisorOptions
  readonly #replicas: Replicas
  readonly #files: ReleaseFiles
  readonly #usage: UsageMeter
  readonly #closing = new AbortController()
  #stablePort: StablePort | undefined
  #plan: HostPlan | undefined
  #checkPaths: readonly string[]

  constructor(options: SupervisorOptions) {
    const { cluster, coordinator, platform, logger } = options
    // `configure` changes this copy, which all parts share.
    const program = { ...options.program }
    this.#options = { ...options, program }
    this.#checkPaths = program.listen?.uncountedPaths ?? []
    this.#usage = new UsageMeter(platform.clock)
    this.#files = new ReleaseFiles(program, cluster, logger)
    this.#replicas = new Replicas({
      ...options,
      options: program,
      files: this.#files,
      ports: new ReplicaPorts(program.ports),
      findListener: async port => findListener(port, await coordinator.ownAddress()),
      stablePort: () => this.#stablePort,
      isProgramStopped: () => this.#plan?.isStopped === true,
    })
  }

  /** Opens the stable port, and reads the releases on disk. Await this before the first plan. Rejects with `ListenError`. */
  async open(): Promise<void> {
    const { program, logger } = this.#options
    const { listen, openStablePort = portOpener() } = program
    const { signal } = this.#closing
    if (listen !== undefined)
      this.#stablePort = await openStablePort(listen, logger, event => this.#replicas.onPortEvent(event))
    if (signal.aborted) await this.#stablePort?.close()
    signal.throwIfAborted()
    void this.#watchUsage()
    await this.#files.prepare()
  }

  /** Brings the replicas in line with the plan. The first plan also chooses the release. */
  follow(plan: HostPlan): void {
    const previous = this.#plan
    const { count, drained, elsewhere, releases } = plan
    const { comparesFolders } = this.#files
    this.#plan = plan
    if (previous === undefined) this.#chooseRelease(plan)
    if (releases !== undefined) this.#replicas.step({ type: 'fleetReleases', ...releases, comparesFolders })
    if (elsewhere !== undefined) this.#replicas.step({ type: 'fleet', ...elsewhere })
    if (count !== previous?.count || drained?.join('\n') !== previous.drained?.join('\n')) this.#desire()
  }

  /** Executes an order. */
  order(order: SupervisorOrder): void {
    if (order.type === 'distrustDisk') this.#replicas.distrustDisk()
    else if (order.type === 'retry') this.#desire()
    else if (order.type === 'outcome') this.#replicas.onOutcome(order.id, order.isCommitted)
    else this.#replicas.step(order)
  }

  /** Says what a restart would find, and changes nothing. Returns `undefined` before the first plan. */
  inspectDisk(): DiskState | undefined {
    return this.#replicas.inspectDisk()
  }

  /** Replaces these options. Running replicas keep their checks and their freeze timeout. */
  configure({
    graceMs,
    healing,
    health,
    leaderTrial,
    failOpen = false,
    overlap,
    maxMemoryBytes,
    listen,
  }: LiveOptions): void {
    const checkPaths = listen?.uncountedPaths ?? []
    // During the trial of a new check, a load balancer may call either path.
    this.#stablePort?.count?.({ uncountedPaths: [...this.#checkPaths, ...checkPaths] })
    this.#checkPaths = checkPaths
    const settings = { graceMs, healing, leaderTrial, failOpen, overlap, maxMemoryBytes }
    Object.assign(this.#options.program, settings, { health })
    this.#replicas.step({ type: 'configured', settings })
  }

  /** Says whether this host reaches the servers. While it does not, no start times out. */
  setConnected(hasServers: boolean): void {
    this.#replicas.step({ type: 'connection', hasServers })
  }

  /** Restarts this host alone. */
  restart(
    times: Pick<RestartOrder, 'trialMs' | 'bakeMs' | 'allowLongPolls'>,
    signal: AbortSignal | undefined,
  ): Promise<RestartResult> {
    return this.#replicas.restart(times, signal)
  }

  /** See `Agent.signalCopy`. */
  signal(name: string, signal: NodeJS.Signals): boolean {
    const { processes, views } = this.#replicas
    const replica = [...processes.keys()].find(each => each.state !== 'exited' && views.nameOf(each) === name)
    if (replica === undefined) return false
    if (signal === 'SIGKILL') this.#replicas.tell(replica, { type: 'killedOnPurpose' })
    if (signal === 'SIGTERM') this.#replicas.tell(replica, { type: 'stop' })
    else processes.get(replica)!.family?.signal(signal)
    return true
  }

  /** Returns the present state. */
  snapshot(): SupervisorSnapshot {
    const { views, table, portProblem, nextBoot } = this.#replicas
    const health = views.health(this.#options.platform.clock.nowMs())
    const needsPort = (this.#plan?.count ?? 0) > 0
    // The next boot is another matter than the replicas, so their problems must not hide it.
    const problems = [(needsPort && portProblem) || health.problem, nextBoot.problem]
    return {
      nodes: views.nodes(),
      copies: this.#replicas.describe(),
      memoryByPid: this.#memoryByPid(),
      furtherNodes: views.furtherNodes(),
      health: {
        ...health,
        problem: problems.filter(Boolean).join('; ') || undefined,
        ...this.#usage.total,
      },
      rollout: views.rollout,
      traffic: views.traffic,
      bake: views.bake,
      rejectedFolder: this.#files.rejectedFolder,
      fallback: views.fallback,
      committed: views.committed,
      onlyServes: views.onlyServes,
      hasReadyService: table.ready.some(({ reports }) => reports.member === undefined),
    }
  }

  #memoryByPid(): SupervisorSnapshot['memoryByPid'] {
    const entries = [...this.#replicas.processes.keys()].flatMap(({ id, process }) => {
      const bytes = this.#usage.memoryByReplica.get(id)
      return process?.pid === undefined || bytes === undefined ? [] : [[process.pid, bytes] as const]
    })
    return entries.length === 0 ? undefined : Object.fromEntries(entries)
  }

  /** Returns a function that removes the listener. */
  on<Name extends keyof AgentEvents>(name: Name, listener: (event: AgentEvents[Name]) => void): () => void {
    return this.#replicas.events.on(name, listener)
  }

  /** Resolves when each launched replica has a process, or cannot get one. */
  async spawned(): Promise<void> {
    await Promise.all([...this.#replicas.processes.values()].map(({ spawned }) => spawned))
  }

  /** Resolves when all replicas have ended, and the stable port has closed. */
  async close(): Promise<void> {
    this.#closing.abort(new ClosedError('the agent'))
    await this.#replicas.close()
    await this.#stablePort?.close()
  }

  #chooseRelease({ releases, resumes }: HostPlan): void {
    if (resumes !== undefined) {
      const { release, settledId } = resumes
      return this.#replicas.step({ type: 'started', ...this.#files.resume(release), settledId })
    }
    const { comparesFolders } = this.#files
    const identify = ({ info, ...release }: Release): Release => {
      const restartId = releases?.restartIdOf({ folder: info.folder, comparesFolders })
      return { ...release, info: { ...info, restartId } }
    }
    const first = this.#files.first(releases ?? {})
    const [release, fallback] = [identify(first.release), first.fallback && identify(first.fallback)]
    this.#replicas.step({ type: 'started', ...first, release, fallback, settledId: release.info.restartId })
  }

  #desire(): void {
    if (this.#plan === undefined) return
    const { count, drained = [] } = this.#plan
    this.#replicas.step({ type: 'desired', count, vacant: this.#replicas.views.placesNamed(drained) })
  }

  async #watchUsage(): Promise<void> {
    const { signal } = this.#closing
    const hasLimit = (): boolean => this.#options.program.maxMemoryBytes !== undefined
    for (let pauseMs = MEMORY_INTERVAL_MS; ; pauseMs = hasLimit() ? MEMORY_INTERVAL_MS : USAGE_INTERVAL_MS) {
      await sleep(this.#options.platform.clock, pauseMs, signal).catch(() => {})
      if (signal.aborted) return
      const live = [...this.#replicas.processes].flatMap(([{ id, process, state }, { family }]) =>
        process?.pid === undefined || state === 'exited' ? [] : [[id, family!] as const],
      )
      const memory = await this.#usage.sample(new Map(live))
      if (hasLimit()) this.#replicas.step({ type: 'measured', memory })
      this.#options.coordinator.onChange()
    }
  }
}
