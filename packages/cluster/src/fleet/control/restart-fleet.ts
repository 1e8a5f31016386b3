// The caller's side of a restart. `restart-request.ts` describes the protocol.

import { codeOf, orAborted, uuid } from '@conclave/core'
import { describeComparison, MAX_PAUSE_MS, type ApplyOrder, type FullRestart } from '@conclave/supervisor'
import { commandOptions } from '../../base/tasks/command-options.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { checkProgramName } from '../records/program-records.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { isCommitted, restartRecordPath, type RestartRecord } from '../records/restart-record.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { withRestart } from './releases.ts'
import {
  BAKE_PROGRESS_INTERVAL_MS,
  comparisonOf,
  findSharedRise,
  hasSuspect,
  whyUnproven,
  type BakeProgress,
} from './restart-bake.ts'
import { checkDisks } from './restart-checks.ts'
import { absenceWarnings, chooseAgents, limitsOf, rankOf } from './restart-hosts.ts'
import {
  decodeRequest,
  readRestartRecord,
  restartFailed,
  timesOf,
  type AgentRestartOptions,
  type InspectionRequest,
  type RestartRequest,
} from './restart-request.ts'
import { RestartWatch } from './restart-watch.ts'
import type { ListedAgent } from './shares.ts'

/** The options of `Cluster.restart`. */
export interface ClusterRestartOptions extends AgentRestartOptions {
  /** The program to restart. Default: the agents without a name. */
  readonly name?: string | undefined
  /** Restarts only the replicas of this host, or of the agent with this id. Default: all. */
  readonly host?: string | undefined
  /** Called before the replicas of each agent are replaced. */
  readonly onHost?: ((host: string) => void) | undefined
  /** With `bakeMs`, it is called every 10 seconds while the release bakes, and once after the commit. */
  readonly onBake?: ((progress: BakeProgress) => void) | undefined
  /** A hub's client chooses the ID, so that it can look the outcome up after a lost reply. @internal */
  readonly restartId?: string | undefined
  /** See `ApplyOrder`. @internal */
  readonly apply?: ApplyOrder | undefined
}

const STOPPED = 'the program was stopped during its restart'
const LOST_SESSION = 'the restart has stopped, because its caller has lost its session'

/** See `Cluster.restart`. Calls `onBegin` when no other restart can begin any more. */
export async function restartFleet(
  { onBegin, ...znodes }: ClusterZnodes & { readonly onBegin: () => Promise<void> },
  options: ClusterRestartOptions,
): Promise<void> {
  const { restartId = uuid(znodes.zk.platform.random), name, signal } = commandOptions('restart', options)
  timesOf(options)
  checkProgramName(name)
  await using watch = new RestartWatch(znodes, restartId)
  await watch.start(signal)
  await new FleetRestart(znodes, watch, { ...options, restartId }).run(onBegin)
}

class FleetRestart {
  readonly #znodes: ClusterZnodes
  readonly #watch: RestartWatch
  readonly #options: ClusterRestartOptions
  readonly #id: string
  readonly #chosen: readonly ListedAgent[]
  readonly #program: string | undefined
  readonly #asked: ListedAgent[] = []
  /** The dead agents that the restart skips. */
  readonly #superseded = new Set<string>()
  readonly #warned = new Set<string>()
  #wasStopped = false
  #bakeEndsAtMs: number | undefined
  #behind: FullRestart['behind']
  readonly #lost = new AbortController()
  /** Aborts with the caller's signal, and when the session ends. */
  readonly #signal: AbortSignal

  constructor(
    znodes: ClusterZnodes,
    watch: RestartWatch,
    options: ClusterRestartOptions & { restartId: string },
  ) {
    this.#znodes = znodes
    this.#watch = watch
    this.#options = options
    this.#id = options.restartId
    watch.refuseOldAgents(options)
    this.#chosen = chooseAgents(watch.agents, znodes.layout.cluster, options)
    this.#program = this.#chosen[0]!.program
    this.#signal = AbortSignal.any([this.#lost.signal, options.signal ?? this.#lost.signal])
  }

  async run(onBegin: () => Promise<void>): Promise<void> {
    const { zk, layout } = this.#znodes
    const off = zk.on('state', ({ state }) => {
      if (state === 'lost' || state === 'closed') this.#lost.abort(restartFailed(LOST_SESSION))
    })
    try {
      const create = (): Promise<unknown> =>
        zk.create(layout.restart, JSON.stringify({ id: this.#id }), { mode: 'ephemeral' })
      await untilAnswered(zk, create, this.#signal).catch(ignoring('NODE_EXISTS'))
      await orAborted(
        this.#ifOwn(async () => {}),
        this.#signal,
      )
      await orAborted(onBegin(), this.#signal)
      await this.#prepare()
      await this.#askAll()
      if (!this.#wasStopped) await this.#bake()
      await this.#commit()
    } catch (error) {
      const removal = this.#ifOwn(expectedVersion => zk.delete(layout.restart, { expectedVersion })).then(
        off,
        off,
      )
      if (zk.state === 'connected') await removal
      if (this.#signal.aborted || this.#asked.length === 0 || codeOf(error) !== 'RESTART_FAILED') throw error
      await this.#watch.untilSettled(this.#signal).catch(() => {})
      this.#passWarningsOn()
      throw restartFailed(`${(error as Error).message}. ${this.#watch.describeResult(this.#program)}`)
    }
    // The restart has succeeded, even if the caller cannot wait for the agents to learn that.
    await this.#watch.untilSettled(this.#signal).catch(() => {})
    off()
    this.#passWarningsOn()
    this.#concludeBake()
  }

  /** Waits for the rollbacks of an earlier restart, and warns of the hosts that will miss this one or cannot undo it. */
  async #prepare(): Promise<void> {
    const isRollingBack = ({ rollout }: ListedAgent): boolean =>
      rollout !== undefined && rollout.phase !== 'replacing'
    if (this.#present.some(isRollingBack))
      this.#warn('the restart waits for the rollback of an earlier restart')
    await this.#watch.until(() => !this.#present.some(isRollingBack), this.#signal)
    const record = await readRestartRecord(this.#znodes, this.#program, this.#signal)
    this.#wasStopped = record.isStopped === true
    if (this.#wasStopped)
      this.#warn(`${this.#program} is stopped, so its new release gets no trial; 'conclave start' runs it`)
    await this.#inspect(record)
    if (this.#options.host === undefined)
      for (const warning of absenceWarnings(record, this.#present)) this.#warn(warning)
    for (const warning of limitsOf(this.#chosen, this.#options.bakeMs !== undefined)) this.#warn(warning)
  }

  /** Asks all agents what is on their disks. With `bakeMs`, it throws instead of a warning that the release may be mixed or final. */
  async #inspect({ last }: RestartRecord): Promise<void> {
    const { host, bakeMs } = this.#options
    await this.#write({ id: this.#id, inspects: true, program: this.#program ?? null })
    await this.#watch.until(
      () => this.#participants.every(({ reports }) => reports.inspection?.id === this.#id),
      this.#signal,
    )
    this.#signal.throwIfAborted()
    const hosts = this.#participants.flatMap(agent =>
      agent.reports.inspection ? { ...agent.reports.inspection, host: agent.host } : [],
    )
    const { obstacles, behind } = checkDisks(hosts, last, host !== undefined)
    if (bakeMs !== undefined && obstacles.length > 0)
      throw restartFailed(
        `the restart has not begun: ${obstacles.join('; ')}. A restart without baking only warns of this`,
      )
    for (const obstacle of obstacles) this.#warn(obstacle)
    this.#behind = behind
  }

  /** Waits for `bakeMs`. An agent that starts meanwhile runs the old release, so it is asked too. */
  async #bake(): Promise<void> {
    const { bakeMs, onBake } = this.#options
    if (bakeMs === undefined) return
    const { clock } = this.#znodes.zk.platform
    const endMs = clock.nowMs() + bakeMs
    const isStopped = (): boolean => this.#participants.some(agent => agent.isStopped)
    const hasNews = (): boolean => this.#failure() !== undefined || this.#next() !== undefined || isStopped()
    this.#bakeEndsAtMs = Math.round(clock.wallMs() + bakeMs)
    await this.#write(this.#requestTo(this.#asked.at(-1)!))
    for (let leftMs = bakeMs; leftMs > 0; leftMs = endMs - clock.nowMs()) {
      onBake?.({
        leftMs: Math.ceil(leftMs),
        message: describeComparison(comparisonOf(this.#present, this.#id)),
      })
      await this.#watch.untilOrAfter(hasNews, Math.min(leftMs, BAKE_PROGRESS_INTERVAL_MS), this.#signal)
      this.#signal.throwIfAborted()
      const failure = isStopped() ? STOPPED : this.#failure()
      if (failure !== undefined) throw restartFailed(failure)
      await this.#askAll()
    }
    await this.#awaitVerdicts()
    await this.#askAll()
    const rise = findSharedRise(this.#present, this.#id)
    if (rise !== undefined) throw restartFailed(`the restart has stopped, because ${rise}`)
  }

  /** Neither the next host nor the commit may follow while a host suspects the release. */
  async #awaitVerdicts(): Promise<void> {
    const isDecided = (): boolean => !hasSuspect(this.#present, this.#id) || this.#failure() !== undefined
    if (!isDecided()) await this.#watch.untilOrAfter(isDecided, MAX_PAUSE_MS, this.#signal)
    this.#signal.throwIfAborted()
    const failure = this.#failure()
    if (failure !== undefined) throw restartFailed(failure)
  }

  #concludeBake(): void {
    if (this.#options.bakeMs === undefined) return
    const comparison = comparisonOf(this.#present, this.#id)
    const warning = whyUnproven(comparison)
    for (const agent of this.#asked)
      if (this.#watch.answerOf(agent) === 'gone')
        this.#warn(`the agent on ${agent.host} has gone during the restart, so its traffic is not judged`)
    if (warning !== undefined) this.#warn(warning)
    this.#options.onBake?.({ leftMs: 0, message: describeComparison(comparison) })
  }

  async #askAll(): Promise<void> {
    while (this.#next() !== undefined) {
      await this.#awaitVerdicts()
      const agent = this.#next()
      if (agent !== undefined) await this.#ask(agent)
    }
  }

  /** The lead can move, and an absent host can return, so each step chooses again. */
  #next(): ListedAgent | undefined {
    const current = this.#participants
    const gone = this.#chosen.filter(({ agentId }) => !current.some(agent => agent.agentId === agentId))
    const [next] = [
      ...gone,
      ...current.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.agentId < b.agentId ? -1 : 1)),
    ].filter(
      ({ agentId }) =>
        !this.#superseded.has(agentId) && !this.#asked.some(agent => agent.agentId === agentId),
    )
    return next
  }

  get #present(): readonly ListedAgent[] {
    return this.#watch.agents.filter(({ program }) => program === this.#program)
  }

  get #participants(): readonly ListedAgent[] {
    return this.#watch.agents.filter(
      ({ agentId, program, host }) =>
        this.#chosen.some(agent => agent.agentId === agentId) ||
        ((this.#options.host ?? host) === host && program === this.#program),
    )
  }

  /** After a crash or a reboot, the dead agent stays listed beside its successor until its session expires. */
  #isSuperseded(gone: ListedAgent): boolean {
    return (
      !this.#watch.hasBegun(gone) &&
      this.#participants.some(({ host, since = 0n }) => host === gone.host && since > (gone.since ?? 0n))
    )
  }

  #requestTo({ agentId }: ListedAgent): RestartRequest {
    return {
      id: this.#id,
      agentId,
      ...timesOf(this.#options),
      bakeEndsAtMs: this.#bakeEndsAtMs,
      commits: true,
      program: this.#program ?? null,
      isCanary: this.#options.host !== undefined,
      apply: this.#options.apply,
    }
  }

  async #write(request: RestartRequest | InspectionRequest): Promise<void> {
    const { zk, layout } = this.#znodes
    this.#signal.throwIfAborted()
    const write = (expectedVersion: number): Promise<unknown> =>
      zk.setData(layout.restart, JSON.stringify(request), { expectedVersion })
    await orAborted(this.#ifOwn(write), this.#signal)
  }

  async #ask(agent: ListedAgent): Promise<void> {
    await this.#write(this.#requestTo(agent))
    this.#asked.push(agent)
    this.#options.onHost?.(agent.host)
    await this.#watch.until(
      () => this.#watch.answerOf(agent) !== undefined || this.#failure() !== undefined,
      this.#signal,
    )
    this.#signal.throwIfAborted()
    this.#passWarningsOn()
    const isGone = this.#watch.answerOf(agent) === 'gone'
    const isSuperseded = isGone && this.#isSuperseded(agent)
    if (isSuperseded) {
      this.#asked.pop()
      this.#superseded.add(agent.agentId)
      this.#warn(`on ${agent.host}, the restart skips a dead agent that a newer agent has replaced`)
    }
    const failure =
      isGone && !isSuperseded
        ? `on ${agent.host}, the restart has stopped, because the agent has gone`
        : this.#failure()
    if (failure !== undefined) throw restartFailed(failure)
  }

  /** A host that has passed revises its answer if one of its new replicas fails later. */
  #failure(): string | undefined {
    for (const agent of this.#asked) {
      const answer = this.#watch.answerOf(agent)
      if (answer !== 'gone' && answer?.problem !== undefined) return `on ${agent.host}, ${answer.problem}`
    }
    return undefined
  }

  /** After a lost reply, only the record tells the outcome. So the end of the session does not stop this. */
  async #commit(): Promise<void> {
    const { zk, layout } = this.#znodes
    const { host, signal } = this.#options
    const path = restartRecordPath(layout, this.#program)
    const passed = this.#asked.map(
      asked => this.#watch.agents.find(({ agentId }) => agentId === asked.agentId) ?? asked,
    )
    const write = async (): Promise<true> => {
      const request = await zk.getData(layout.restart).catch(ignoring('NO_NODE'))
      const { version, ...record } = await readRestartRecord(this.#znodes, this.#program, signal)
      if (isCommitted(record, this.#id)) return true
      if (request === undefined || decodeRequest(request.data).id !== this.#id)
        throw restartFailed(LOST_SESSION)
      if (record.isStopped && !this.#wasStopped) throw restartFailed(STOPPED)
      const data = encodeRecord(
        withRestart(record, { id: this.#id, isCanary: host !== undefined, behind: this.#behind }, passed),
      )
      if (version === undefined) await zk.ensurePath(layout.fleet)
      await zk.multi([
        { op: 'delete', path: layout.restart, expectedVersion: request.stat.version },
        version === undefined
          ? { op: 'create', path, data }
          : { op: 'setData', path, data, expectedVersion: version },
      ])
      return true
    }
    let isWritten: true | undefined
    while (!isWritten)
      isWritten = await untilAnswered(zk, write, signal).catch(
        ignoring('BAD_VERSION', 'NODE_EXISTS', 'NO_NODE'),
      )
  }

  /** After a lost reply or session, the znode may belong to another caller. */
  #ifOwn(write: (version: number) => Promise<unknown>): Promise<unknown> {
    const { zk, layout } = this.#znodes
    const attempt = async (): Promise<unknown> => {
      const { data, stat } = await zk.getData(layout.restart)
      if (decodeRequest(data).id !== this.#id) throw restartFailed('another restart is running')
      return write(stat.version)
    }
    return untilAnswered(zk, attempt, this.#lost.signal)
  }

  #passWarningsOn(): void {
    for (const agent of this.#asked) {
      const answer = this.#watch.answerOf(agent)
      const warnings = answer !== 'gone' && Array.isArray(answer?.warnings) ? answer.warnings : []
      for (const warning of warnings) this.#warn(`on ${agent.host}, ${String(warning)}`)
    }
  }

  #warn(warning: string): void {
    if (!this.#warned.has(warning)) this.#options.onWarning?.(warning)
    this.#warned.add(warning)
  }
}
