// One run of the program, from its launch to the end of all its processes. The machine combines the agent's probes with the
// replica's own reports into one state. docs/architecture/supervisor.md has the diagram.

import {
  assert,
  type AgentVerdict,
  type Endpoint,
  type Machine,
  type ReplicaReport,
  type ReplicaState,
  refusalOfRelease,
} from '@conclave/core'
import { endingAfter, type Ending, type NodeExit } from './ending.ts'
import { FreezeWatch } from './freeze-watch.ts'
import { NOT_CONNECTED, Stage, whyNotUp, type StartTimeout } from './readiness.ts'
import type { Release } from './release.ts'
import type { ReplicaEffect, ReplicaEvent } from './replica-events.ts'
import { CHANNEL, ReplicaReports, type ReportsView, type Sender } from './replica-reports.ts'
import type { SupervisorSettings } from './settings.ts'

/** What a replica knows of its agent. */
export interface ReplicaContext {
  readonly settings: SupervisorSettings
  readonly startTimeout: Pick<StartTimeout, 'ms' | 'onUp' | 'onExceeded'>
  /** How far a replica without a check must get. */
  expectedStage(): Stage
  hasServers(): boolean
  /** Whether any replica of the agent has sent `ready`. Many files ask for that message although their app never sends it. */
  sendsReady(): boolean
  /** Whether the replica replaces one that has worked, and no replica of the host is up. */
  isLastResort(): boolean
}

/** Why a replica that is up is not ready. `node` and `instance` are its own reports. */
export type Doubt = 'stopped' | 'silent' | 'refused' | 'check' | 'node' | 'instance'

/** Most modules are nodes, which soon say so. The grace period of a command covers the three steps of `closeOnSignal`. */
const TIMES = {
  module: { firstProbeMs: 2_000, settleMs: 10_000, graceMs: 15_000 },
  command: { firstProbeMs: 50, settleMs: 3_000, graceMs: 35_000 },
} as const

/** The stable port avoids a replica without a heartbeat for this long. It is also the drain timeout of such a replica. */
export const SILENCE_TIMEOUT_MS = 5_000
const MAX_TIMER_DELAY_MS = 100
/** How often the agent probes a replica that has refused a connection. */
export const REFUSED_PROBE_INTERVAL_MS = 250

/** What others see of a replica. Only `SupervisorMachine` steps it. */
export interface ReplicaView extends Readonly<Omit<ReplicaMachine, 'step' | 'reports'>> {
  readonly reports: ReportsView
}

export class ReplicaMachine implements Machine<ReplicaEvent, ReplicaEffect> {
  readonly id: number
  readonly place: number
  readonly reports = new ReplicaReports()
  /** A pinned release is set at the launch. The files on disk are identified when the process starts. */
  release: Release | undefined
  /** Set once the process runs. */
  process: Omit<Extract<ReplicaEvent, { type: 'spawned' }>, 'type'> | undefined
  /** Where the replica has listened last. */
  endpoint: Endpoint | undefined
  stage: Stage = Stage.runs
  wasUp = false
  hasSignalled = false
  /** A replica that is not installed runs beside the replica of its place. See `ReplicaTable.routed` for its requests. */
  isInstalled = false
  /** `undefined` before the first sample, and without a limit. */
  isWithinMemoryLimit: boolean | undefined
  /** Set from the decision to end the replica, or from its unexpected exit. */
  ending: Ending | undefined
  readonly #context: ReplicaContext
  readonly #times: (typeof TIMES)[keyof typeof TIMES]
  readonly #freeze: FreezeWatch
  readonly #doubts = new Map<Doubt, string>()
  readonly #timers = new Map<'start' | 'silence' | 'refusal' | 'relief' | 'drain', number>()
  /** Set until the replica has shown all that it does at its start. `spentMs` leaves out the outages of the servers. */
  #start: { limitMs: number; ageMs: number; spentMs: number; pauseMs: number } | undefined
  #health: { readonly isHealthy: boolean; readonly problem: string | undefined } | undefined
  #failedChecks = 0
  /** The age of the start, which stays when the start has ended. */
  #ageMs = 0
  #hasSettled = false
  #isMute = false
  #isCrowded = false
  /** Some programs exit when they lose the lead, which is no failure after a handover. */
  #hasHandedOver = false
  #isKilledOnPurpose = false
  /** A stop can come during the drain for a leader trial, and must then wait for both drains. */
  #openDrains = 0
  #shown = { verdict: '', view: '' }
  #effects: ReplicaEffect[] = []

  constructor(id: number, place: number, context: ReplicaContext) {
    const { isCommand, healing } = context.settings
    this.id = id
    this.place = place
    this.#context = context
    this.#times = isCommand ? TIMES.command : TIMES.module
    this.#freeze = new FreezeWatch(healing?.maxSilenceMs)
  }

  get state(): ReplicaState {
    if (this.ending !== undefined) return this.ending.exit === undefined ? 'draining' : 'exited'
    if (!this.wasUp) return 'starting'
    if (!this.isInstalled) return 'trial'
    return this.#doubts.size === 0 ? 'ready' : 'unready'
  }

  /** Whether it has its place, and is ready or unready. */
  get isUp(): boolean {
    return this.wasUp && this.isInstalled && this.ending === undefined
  }

  /** Whether the stable port may use it while no replica is ready. */
  get isFallback(): boolean {
    const { failOpen } = this.#context.settings
    return this.isUp && this.doubt(failOpen ? ['instance', 'check', 'node'] : ['instance']) === undefined
  }

  /** Whether it listens on its port, and neither the registry nor the cluster knows of it. */
  get listensUnlisted(): boolean {
    return (
      this.isUp &&
      this.endpoint !== undefined &&
      this.stage < Stage.announced &&
      this.reports.instances.length === 0
    )
  }

  /** Whether a leader trial waits for its open requests. */
  get isBeingRelieved(): boolean {
    return this.#timers.has('relief')
  }

  /** Whether it has failed the agent's check so often that it should be replaced. */
  get isFailing(): boolean {
    return this.#failedChecks >= Math.max(1, this.process?.check?.maxFailures ?? Infinity)
  }

  /** Why it is not ready, or why it ends. */
  get problem(): string | undefined {
    if (this.ending !== undefined) return this.ending.problem
    return this.wasUp ? this.doubt() : this.reports.nodeProblem
  }

  /** Whether its end is a sign of a crash loop. */
  get isKilledOnPurpose(): boolean {
    return this.#isKilledOnPurpose
  }

  get wakeAtMs(): number | undefined {
    return this.#timers.size === 0 ? undefined : Math.min(...this.#timers.values())
  }

  /** Describes a doubt that is not among the `ignored`. */
  doubt(ignored: readonly Doubt[] = []): string | undefined {
    return [...this.#doubts].find(([doubt]) => !ignored.includes(doubt))?.[1]
  }

  step(event: ReplicaEvent & { readonly nowMs: number }): readonly ReplicaEffect[] {
    if (this.state === 'exited') return []
    this.#effects = []
    this.#handle(event, event.nowMs)
    this.#takeReports()
    this.#publish()
    return this.#effects
  }

  #handle(event: ReplicaEvent, nowMs: number): void {
    switch (event.type) {
      case 'spawned':
        this.process = {
          pid: event.pid,
          port: event.port,
          check: event.check,
          readyTimeoutMs: event.readyTimeoutMs,
          restartDelayMs: event.restartDelayMs,
        }
        if (event.check !== undefined) this.#health = { isHealthy: false, problem: undefined }
        if (this.ending !== undefined) return
        this.#start = { limitMs: this.#context.startTimeout.ms, ageMs: 0, spentMs: 0, pauseMs: 0 }
        return this.#pauseStart(Math.min(this.#times.firstProbeMs, this.#start.limitMs), nowMs)
      case 'signalled':
        this.hasSignalled = this.process?.readyTimeoutMs !== undefined
        return this.#reach(Stage.runs)
      case 'reported':
        return this.#onReport(event.report, event.sender, nowMs)
      case 'senderEnded':
        if (this.#freeze.isOldest(event.sender)) this.#endSilence()
        this.#freeze.onEnded(event.sender)
        return this.reports.forget(event.sender)
      case 'checked':
        return this.#onChecked(event, nowMs)
      case 'probed':
        this.#isMute = event.isMute === true
        return this.#onProbed(event.host, nowMs)
      case 'polled':
        return this.#onPolled(event.isStopped)
      case 'measured':
        this.isWithinMemoryLimit = event.memoryBytes <= (this.#context.settings.maxMemoryBytes ?? Infinity)
        return
      case 'refused':
        if (this.#doubts.has('refused') || this.ending !== undefined) return
        this.#setDoubt('refused', `it refuses connections on port ${this.process!.port}`)
        return void this.#effects.push({ type: 'probe' })
      case 'crowded':
        this.#isCrowded = event.isCrowded
        return
      case 'installed':
        this.isInstalled = true
        return
      case 'relieve':
        return void this.#drain('relief', nowMs + this.#drainTimeoutMs)
      case 'handingOver':
        this.#hasHandedOver ||= !this.reports.shards.some(({ path }) => path === event.election)
        this.reports.failedHandOvers.delete(event.election)
        return
      case 'forgiven':
        this.#failedChecks = 0
        return
      case 'stop':
        return this.#stop(event.problem, nowMs)
      case 'killedOnPurpose':
        this.#isKilledOnPurpose = true
        return
      case 'drained':
        this.#openDrains = Math.max(this.#openDrains - 1, 0)
        if (this.#openDrains > 0) return
        this.#timers.delete('relief')
        if (this.#timers.delete('drain')) this.#askToEnd()
        return
      case 'exited':
        return this.#onExit(event.exit)
      case 'woke':
        return this.#onWake(nowMs)
    }
  }

  #onWake(nowMs: number): void {
    for (const [timer, atMs] of [...this.#timers]) {
      if (atMs > nowMs || !this.#timers.delete(timer)) continue
      if (timer === 'start') this.#probeStart(nowMs)
      if (timer === 'silence') this.#onSilence(nowMs - atMs, nowMs)
      if (timer === 'refusal') this.#effects.push({ type: 'probe' })
      if (timer === 'relief') this.#openDrains = 0
      if (timer === 'drain') this.#askToEnd()
    }
  }

  #onReport(report: ReplicaReport, sender: Sender, nowMs: number): void {
    const speaksForReplica = this.reports.speaksForReplica(sender)
    this.reports.add(report, sender)
    switch (report.type) {
      case 'alive': {
        const refusal = refusalOfRelease('the replica', report.release)
        return refusal === undefined ? this.#onHeartbeat(sender, nowMs) : this.#stop(refusal.message, nowMs)
      }
      case 'mayBlock':
        this.#freeze.maxSilenceMs = Math.max(this.#freeze.maxSilenceMs, report.forMs)
        return
      case 'opened':
        return this.#reach(Stage.connected)
      case 'leading':
        if (report.isLeading) this.#hasHandedOver = false
        return
      case 'registered':
        return this.#reach(Stage.announced)
      case 'role':
        if (speaksForReplica) this.#reach(Stage.announced)
        return
      case 'health':
        if (speaksForReplica && report.needsRestart === true) this.#stop(undefined, nowMs)
        return
      case 'unusable':
        this.reports.nodeProblem = report.message
        return
      default:
    }
  }

  #takeReports(): void {
    const { nodeProblem, instances } = this.reports
    const failing = instances.find(({ state, port }) => state === 'failing' && port === this.process?.port)
    this.#setDoubt('node', nodeProblem)
    // The check's own message could contain a secret, and every application can read an agent's record.
    this.#setDoubt('instance', failing && `the health check of the service ${failing.serviceName} fails`)
  }

  #onHeartbeat(sender: Sender, nowMs: number): void {
    const { isCommand, hasStablePort } = this.#context.settings
    // A module promises heartbeats only by opening its channel.
    if (sender === CHANNEL || isCommand) this.#freeze.onHeartbeat(sender)
    if (!hasStablePort || !this.#freeze.isOldest(sender)) return
    this.#endSilence()
    this.#timers.set('silence', nowMs + SILENCE_TIMEOUT_MS)
  }

  /** A late timer shows that the agent itself has stalled, so it first reads the heartbeats that have arrived meanwhile. */
  #onSilence(lateMs: number, nowMs: number): void {
    if (lateMs > MAX_TIMER_DELAY_MS) this.#timers.set('silence', nowMs + MAX_TIMER_DELAY_MS)
    else this.#setDoubt('silent', 'its event loop is blocked')
  }

  #endSilence(): void {
    this.#timers.delete('silence')
    this.#doubts.delete('silent')
  }

  #onPolled(isStopped: boolean): void {
    if (this.ending !== undefined) return
    this.#setDoubt('stopped', isStopped ? 'a signal has stopped it' : undefined)
    const { maxSilenceMs } = this.#freeze
    if (this.#freeze.check(isStopped)) this.#kill(`it was frozen for ${maxSilenceMs} ms`, maxSilenceMs)
  }

  #onChecked(
    { isHealthy, problem }: { isHealthy: boolean; problem: string | undefined },
    nowMs: number,
  ): void {
    this.#health = { isHealthy, problem }
    if (problem !== undefined) this.#doubts.set('check', `a check fails: ${problem}`)
    else if (isHealthy) this.#doubts.delete('check')
    this.#failedChecks = this.wasUp && problem !== undefined ? this.#failedChecks + 1 : 0
    // With `failOpen`, the rollout machine decides, because it knows the other replicas.
    if (this.isFailing && !(this.#context.settings.failOpen && this.isInstalled))
      this.#stop(this.#doubts.get('check'), nowMs)
    this.#reach(Stage.runs)
    this.wasUp ||= this.#mustServeUnready
  }

  /** A replica that crashes during a shared outage must not take down the routes that still work. */
  get #mustServeUnready(): boolean {
    const { settings } = this.#context
    if (!settings.failOpen || !settings.hasStablePort || this.#lacksEndpoint || !this.#doubts.has('check'))
      return false
    return (this.#start?.ageMs ?? -1) >= this.process!.check!.intervalMs && this.#context.isLastResort()
  }

  #pauseStart(pauseMs: number, nowMs: number): void {
    this.#start!.pauseMs = pauseMs
    this.#timers.set('start', nowMs + pauseMs)
  }

  /** Adds up pauses instead of reading the clock, so that a suspended machine does not time its replicas out. */
  #probeStart(nowMs: number): void {
    const start = this.#start!
    this.#ageMs = start.ageMs += start.pauseMs
    // Without servers, another replica would get no further.
    if (this.#context.hasServers()) start.spentMs += start.pauseMs
    if (this.#lacksEndpoint || (this.stage < Stage.listens && !this.reports.hasJoiner))
      this.#effects.push({ type: 'probe' })
    else this.#continueStart(Stage.runs, nowMs)
  }

  #onProbed(host: string | undefined, nowMs: number): void {
    if (this.ending !== undefined) return
    if (host !== undefined) {
      if (host !== this.endpoint?.host) this.endpoint = { host, port: this.process!.port }
      this.#doubts.delete('refused')
    }
    if (this.#doubts.has('refused')) this.#timers.set('refusal', nowMs + REFUSED_PROBE_INTERVAL_MS)
    if (this.#start !== undefined && !this.#timers.has('start'))
      this.#continueStart(host === undefined ? Stage.runs : Stage.listens, nowMs)
  }

  #continueStart(stage: Stage, nowMs: number): void {
    const { limitMs, ageMs, spentMs } = this.#start!
    this.#hasSettled = ageMs >= Math.min(this.#times.settleMs, limitMs)
    this.#reach(stage)
    if (spentMs < limitMs && !(this.wasUp && this.stage === Stage.announced))
      return this.#pauseStart(Math.min(50 + ageMs / 10, 1_000), nowMs)
    this.#start = undefined
    // One of the first replicas may have counted as up before the others showed what the program does.
    if (this.wasUp && (this.#health !== undefined || this.stage >= this.#context.expectedStage())) return
    this.#context.startTimeout.onExceeded(limitMs)
    const problem = `it was not up after ${Math.round(limitMs)} ms: ${this.startObstacle}`
    // In a shared outage, the registry lists this replica as a fallback. A kill would fail the calls that it is serving.
    const mayServe = this.reports.instances.some(({ state }) => state === 'waiting')
    if (this.#context.settings.failOpen && mayServe) this.#stop(problem, nowMs)
    else this.#kill(problem)
    this.ending &&= { ...this.ending, hasTimedOut: true }
  }

  /** What a replica does after its start, for example as a new leader, says nothing about the start of the next. */
  #reach(stage: Stage): void {
    if (this.#start === undefined) return
    const hasAdvanced = stage > this.stage
    if (hasAdvanced) this.stage = stage
    const comesUp = !this.wasUp && this.startObstacle === undefined
    this.wasUp ||= comesUp
    if (comesUp || (this.wasUp && hasAdvanced)) this.#context.startTimeout.onUp(this.#start.spentMs)
  }

  get #lacksEndpoint(): boolean {
    return this.#context.settings.hasStablePort && this.endpoint === undefined
  }

  get #owesSignal(): boolean {
    const timeoutMs = this.process?.readyTimeoutMs
    if (timeoutMs === undefined || this.hasSignalled) return false
    return this.#context.sendsReady() || this.#ageMs < timeoutMs
  }

  /** Without servers, no replica can register or join. It is then up when it listens, if its program is made for that. */
  get #servesOffline(): boolean {
    const isAllowed = this.reports.isPatient || this.#context.settings.startOffline === true
    return isAllowed && !this.#context.hasServers() && this.endpoint !== undefined
  }

  /** What a starting replica still lacks. */
  get startObstacle(): string | undefined {
    if (this.process === undefined) return 'its process has not started'
    if (this.#isMute)
      return 'it listens, but does not answer HEAD /; if it never answers that request, give it a health check'
    if (this.#lacksEndpoint) return `it does not listen on port ${this.process.port}, which it got in PORT`
    if (this.#owesSignal) return "it has not sent 'ready', which wait_ready asks for"
    if (this.reports.awaitsCluster && this.#context.hasServers()) return NOT_CONNECTED
    return whyNotUp({
      stage: this.stage,
      expected: this.#servesOffline ? Stage.runs : this.#context.expectedStage(),
      isJoining: this.reports.hasJoiner && this.reports.member === undefined && !this.#servesOffline,
      hasSettled: this.#hasSettled || this.hasSignalled,
      health: this.#health,
    })
  }

  #stop(problem: string | undefined, nowMs: number): void {
    if (this.ending !== undefined) return
    const untilMs = nowMs + this.#drainTimeoutMs
    this.#end({ problem: problem ?? this.reports.nodeProblem, isDismissed: problem === undefined })
    if (!this.#drain('drain', untilMs)) this.#askToEnd()
  }

  /** The timeout is short for a replica that may never answer. A successor can have requests from its leader trial. */
  get #drainTimeoutMs(): number {
    const { graceMs = this.#times.graceMs } = this.#context.settings
    const answers = this.isFallback || (this.state === 'trial' && this.doubt(['instance']) === undefined)
    return answers ? graceMs : Math.min(graceMs, SILENCE_TIMEOUT_MS)
  }

  /** Returns `false` if no stable port can have requests at this replica. */
  #drain(timer: 'relief' | 'drain', untilMs: number): boolean {
    if (!this.#context.settings.hasStablePort || this.endpoint === undefined) return false
    this.#openDrains++
    this.#timers.set(timer, untilMs)
    this.#effects.push({ type: 'drain', port: this.endpoint.port })
    return true
  }

  #askToEnd(): void {
    this.#effects.push({ type: 'askToEnd', graceMs: this.#context.settings.graceMs ?? this.#times.graceMs })
  }

  #kill(reason: string, frozenForMs?: number): void {
    this.#end({ problem: reason, isDismissed: false, frozenForMs })
    this.#effects.push({ type: 'kill', reason })
  }

  #onExit(exit: NodeExit): void {
    if (this.ending === undefined && this.#hasHandedOver)
      return this.#end({ problem: undefined, isDismissed: true, exit })
    const restartDelayMs = this.ending === undefined ? this.process?.restartDelayMs : undefined
    if (restartDelayMs !== undefined && exit.code === 0 && this.#mayFinish)
      return this.#end({ problem: undefined, isDismissed: true, exit, restartDelayMs, isFinished: true })
    this.#end({ ...endingAfter(exit, this.ending, this.reports.nodeProblem), restartDelayMs })
  }

  /** A job may finish before it counts as up. A server that exits before it listens has failed, whatever its exit code. */
  get #mayFinish(): boolean {
    const mustListen = this.#context.settings.hasStablePort || this.#context.expectedStage() >= Stage.listens
    return this.isInstalled && (this.wasUp || !mustListen)
  }

  #end(ending: Ending): void {
    this.ending = ending
    this.#start = undefined
    this.#timers.clear()
  }

  #setDoubt(doubt: Doubt, text: string | undefined): void {
    if (text === undefined) this.#doubts.delete(doubt)
    else this.#doubts.set(doubt, text)
  }

  #publish(): void {
    const { state, problem, process, reports } = this
    const verdict: AgentVerdict = {
      state,
      isVouched:
        this.ending === undefined &&
        // Without a check, the listing itself may be what makes the replica count as up.
        (this.wasUp || this.#health === undefined) &&
        !this.#doubts.has('check') &&
        !this.#doubts.has('refused'),
      isCrowded: this.#isCrowded,
      checkIntervalMs: process?.check?.intervalMs,
    }
    const shown = {
      verdict: process === undefined || state === 'exited' ? this.#shown.verdict : JSON.stringify(verdict),
      view: JSON.stringify([
        state,
        problem,
        process?.pid,
        reports.member,
        reports.nodeIds,
        reports.leads,
        this.listensUnlisted,
      ]),
    }
    // The verdict comes first, so that a replica leaves the registry before it is asked to end.
    if (shown.verdict !== this.#shown.verdict) this.#effects.unshift({ type: 'verdict', verdict })
    if (shown.view !== this.#shown.view) this.#effects.push({ type: 'changed' })
    this.#shown = shown
  }

  validate(): void {
    const { state } = this
    if (state === 'starting' && this.process !== undefined)
      assert(this.#start !== undefined, 'a start has a timeout')
    if (state === 'exited') assert(this.#timers.size === 0, 'an exited replica waits for nothing')
    if (this.wasUp) assert(!this.#lacksEndpoint, 'a replica behind a stable port listens before it is up')
  }

  inspect(): unknown {
    const { id, place, state, stage, problem } = this
    return { id, place, state, stage, problem, failedChecks: this.#failedChecks }
  }
}
