// The caller's side of a restart. `restart-request.ts` describes the protocol.

import { codeOf, orAborted, UsageError, uuid } from '@conclave/core'
import { commandOptions } from '../../base/tasks/command-options.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterZnodes } from '../../base/znodes/layout.ts'
import { checkProgramName } from '../../base/znodes/program-records.ts'
import { encodeRecord } from '../../base/znodes/record-format.ts'
import { isCommitted, restartRecordPath } from '../../base/znodes/restart-record.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { demandUnnamed, namesOf } from './programs.ts'
import { absentHosts, withRestart } from './releases.ts'
import {
  decodeRequest,
  readRestartRecord,
  restartFailed,
  trialOf,
  type AgentRestartOptions,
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
  /** Called with each fact that does not stop the restart, such as a host that is absent. */
  readonly onWarning?: ((warning: string) => void) | undefined
  /** A hub's client chooses the ID, so that it can look the outcome up after a lost reply. @internal */
  readonly restartId?: string | undefined
}

const LOST_SESSION = 'the restart has stopped, because its caller has lost its session'

/** See `Cluster.restart`. Calls `onBegin` when no other restart can begin any more. */
export async function restartFleet(
  { onBegin, ...znodes }: ClusterZnodes & { readonly onBegin: () => Promise<void> },
  options: ClusterRestartOptions,
): Promise<void> {
  const { restartId = uuid(znodes.zk.platform.random), name, signal } = commandOptions('restart', options)
  trialOf(options)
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
      for (let agent = this.#next(); agent !== undefined; agent = this.#next()) await this.#ask(agent)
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
  }

  /** Waits for the rollbacks of an earlier restart, and warns of the hosts that will miss this one or cannot undo it. */
  async #prepare(): Promise<void> {
    const present = (): readonly ListedAgent[] =>
      this.#watch.agents.filter(({ program }) => program === this.#program)
    const isRollingBack = ({ rollout }: ListedAgent): boolean =>
      rollout !== undefined && rollout.phase !== 'replacing'
    if (present().some(isRollingBack)) this.#warn('the restart waits for the rollback of an earlier restart')
    await this.#watch.until(() => !present().some(isRollingBack), this.#signal)
    const record = await readRestartRecord(this.#znodes, this.#program, this.#signal)
    this.#wasStopped = record.isStopped === true
    if (this.#wasStopped)
      this.#warn(`${this.#program} is stopped, so its new release gets no trial; 'conclave start' runs it`)
    if (this.#options.host === undefined)
      for (const host of absentHosts(record, present()))
        this.#warn(`${host} took part in an earlier restart, but has no agent now, so it misses this one`)
    for (const { host, rollsBack, copies } of this.#chosen) {
      if (rollsBack !== true && this.#chosen.some(agent => agent.rollsBack))
        this.#warn(
          `the agent on ${host} cannot roll back: it ${rollsBack === false ? 'lacks --rollback' : 'is older than 0.8.0'}`,
        )
      if (rollsBack === undefined && copies.some(({ leads }) => leads !== undefined))
        this.#warn(
          `the new version gets no trial as leader, because the agent on ${host} is older than 0.8.0`,
        )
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

  get #participants(): readonly ListedAgent[] {
    return this.#watch.agents.filter(
      ({ agentId, program, host, canRestart }) =>
        this.#chosen.some(agent => agent.agentId === agentId) ||
        ((this.#options.host ?? host) === host && program === this.#program && canRestart),
    )
  }

  /** After a crash or a reboot, the dead agent stays listed beside its successor until its session expires. */
  #isSuperseded(gone: ListedAgent): boolean {
    return (
      !this.#watch.hasBegun(gone) &&
      this.#participants.some(({ host, since = 0n }) => host === gone.host && since > (gone.since ?? 0n))
    )
  }

  async #ask(agent: ListedAgent): Promise<void> {
    const { zk, layout } = this.#znodes
    const { host, onHost } = this.#options
    const request: RestartRequest = {
      id: this.#id,
      agentId: agent.agentId,
      trialMs: trialOf(this.#options),
      commits: true,
      program: this.#program ?? null,
      isCanary: host !== undefined,
    }
    this.#signal.throwIfAborted()
    const write = (expectedVersion: number): Promise<unknown> =>
      zk.setData(layout.restart, JSON.stringify(request), { expectedVersion })
    await orAborted(this.#ifOwn(write), this.#signal)
    this.#asked.push(agent)
    onHost?.(agent.host)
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
      if (record.isStopped && !this.#wasStopped)
        throw restartFailed('the program was stopped during its restart')
      const data = encodeRecord(withRestart(record, { id: this.#id, isCanary: host !== undefined }, passed))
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

/** Throws if there is no agent to restart, or one of them cannot restart. */
function chooseAgents(
  all: readonly ListedAgent[],
  cluster: string,
  { name, host }: ClusterRestartOptions,
): readonly ListedAgent[] {
  const onHost = all.filter(agent => [undefined, agent.host, agent.agentId].includes(host))
  const agents = onHost.filter(
    ({ program, agentId }) => program === name || (name === undefined && agentId === host),
  )
  const where = host === undefined ? '' : ` on ${host}`
  if (agents.length === 0 && name !== undefined)
    throw new UsageError(
      `no agent${where} runs the program '${name}'; the named programs${where} are: ${namesOf(onHost).join(', ') || 'none'}`,
    )
  if (agents.length === 0 && host !== undefined && namesOf(all).includes(host))
    throw new UsageError(`'${host}' is a program, not a host; write 'conclave restart --name ${host}'`)
  if (agents.length === 0 && host === 'all') demandUnnamed('restart', all)
  if (agents.length === 0) demandUnnamed('restart', onHost)
  if (agents.length === 0)
    throw new UsageError(
      `cluster '${cluster}' has no agent${where}: only the replicas of 'conclave up' can be restarted`,
    )
  const unable = agents.find(({ canRestart }) => !canRestart)
  if (unable !== undefined)
    throw restartFailed(
      `the agent on ${unable.host} is older than 0.5.0, and cannot restart its replicas: upgrade it, or name another host`,
    )
  return agents
}

/** Broken hosts come first, so that a second try with a bad version costs no replica on another host. A leader's host comes last. */
function rankOf({ copies }: ListedAgent): number {
  const isBroken = copies.some(
    ({ state, problem }) => state !== 'drained' && (state !== 'up' || problem !== undefined),
  )
  return (isBroken ? 0 : 2) + Number(copies.some(({ leads }) => leads !== undefined))
}
