/* oxlint-disable import/no-cycle -- The parts of the model refer to each other. */
import { assert } from '@conclave/core'
import type { NodeExit } from '../../../../supervisor/src/machines/ending.ts'
import { StatusReader } from '../../../../supervisor/src/status-reader.ts'
import { waitLimitsOf } from '../../../../supervisor/src/machines/outcomes.ts'
import type { Restriction } from '../../../../supervisor/src/machines/restriction.ts'
import type { Release } from '../../../../supervisor/src/machines/release.ts'
import type { ReplicaView } from '../../../../supervisor/src/machines/replica-machine.ts'
import { sizeOf } from '../../../../supervisor/src/machines/replica-table.ts'
import {
  SupervisorMachine,
  type SupervisorEffect,
  type SupervisorEvent,
} from '../../../../supervisor/src/machines/supervisor-machine.ts'
import { OFFLINE_DELAY_MS } from '../../../src/fleet/agent/offline-start.ts'
import { decideOffline, type SavedPlan } from '../../../src/fleet/agent/saved-plan.ts'
import { agentRecord } from '../agent-records.ts'
import { isCommitted } from '../../../src/fleet/records/restart-record.ts'
import { releasesOf, restartIdAtStart } from '../../../src/fleet/control/releases.ts'
import type { ListedAgent } from '../../../src/fleet/control/shares.ts'
import { SimulatedProcess } from './process.ts'
import { TRIAL_MS, type World } from './world.ts'

const SESSION_TIMEOUT_MS = 10_000
const PROGRESS = new Set(['launch', 'drain', 'handOver', 'ended', 'answer', 'remember', 'askTurn'])

/** One agent: the real supervisor, and a model of its shell. */
export class Host {
  readonly world: World
  readonly name: string
  /** The folder that `current` names. */
  link = 'v1'
  variables: Release['variables'] = {}
  /** No process starts from these folders on this host. */
  readonly brokenFolders = new Set<string>()
  readonly processes = new Map<number, SimulatedProcess>()
  supervisor!: SupervisorMachine
  isPortOpen = true
  restriction: Restriction | undefined
  waitLimits = waitLimitsOf()
  hasSession = true
  /** The agent's znode. */
  published: { agent: ListedAgent; answer: { id: string; failure?: string } | undefined } | undefined
  launches = 0
  #count = 2
  #views!: StatusReader
  #ports: readonly number[] = []
  #cutOffUntilMs = 0
  #answer: { id: string; failure?: string } | undefined
  #served: string | undefined
  #announced: string | undefined
  #openRequest: string | undefined
  #memory: { good?: string; rejected: string[] } = { rejected: [] }
  #rejectedFolder: string | undefined
  #saved: SavedPlan | undefined
  #isOffline = false
  #hasStarted = false
  #hasChanged = true
  #seen: readonly unknown[] = []
  #wakeAtMs: number | undefined
  #events: SupervisorEvent[] | undefined

  constructor(world: World, name: string) {
    this.world = world
    this.name = name
    this.#boot()
    const sample = (): void => {
      const memory = new Map([...this.processes].map(([id, { memoryBytes }]) => [id, memoryBytes]))
      this.step({ type: 'measured', memory })
      // Problems appear with time.
      if (world.nowMs % 10_000 === 0) this.#hasChanged = world.hasChanged = true
      world.after(2_000, sample, true)
    }
    world.after(0, sample)
  }

  get isConnected(): boolean {
    return this.world.nowMs >= this.#cutOffUntilMs
  }

  /** The processes that have their places. */
  get replicas(): readonly SimulatedProcess[] {
    return this.supervisor.table.wanted.flatMap(({ id }) => this.processes.get(id) ?? [])
  }

  get routed(): readonly SimulatedProcess[] {
    return this.#ports.flatMap(port => this.processes.get(port) ?? [])
  }

  /** It takes part in no restart. */
  get isAtRest(): boolean {
    return this.isConnected && this.#hasStarted && this.#views.rollout === undefined
  }

  /** It has all its replicas, and they work. */
  get isCalm(): boolean {
    const works = ({ fault, isFrozen, memoryBytes, replica }: SimulatedProcess): boolean =>
      fault === undefined && !isFrozen && memoryBytes < 100 && replica.state === 'ready'
    const all = [...this.processes.values()]
    return this.isAtRest && this.#count > 0 && all.length === this.#count && all.every(works)
  }

  scale(count: number): void {
    this.#count = count
    if (this.#hasStarted && !this.#isOffline) this.step({ type: 'desired', count, vacant: [] })
  }

  cutOff(forMs: number, { keepsSession = false } = {}): void {
    const { world } = this
    world.disturb()
    this.#cutOffUntilMs = Math.max(this.#cutOffUntilMs, world.nowMs + forMs)
    this.step({ type: 'connection', hasServers: false })
    if (!keepsSession && forMs > SESSION_TIMEOUT_MS)
      world.after(SESSION_TIMEOUT_MS, () => this.#loseSession())
    world.after(forMs, () => {
      if (!this.isConnected) return
      this.hasSession = this.#hasChanged = true
      this.step({ type: 'connection', hasServers: true })
    })
  }

  /** The host reaches no server for `offlineMs`. */
  reboot(offlineMs = 3_000): void {
    this.#boot()
    for (const process of this.processes.values()) process.exit(null)
    this.#loseSession()
    this.cutOff(offlineMs)
    if (this.world.options.settings?.startOffline) this.#later(OFFLINE_DELAY_MS, () => this.#startOffline())
  }

  /** The rules of `joinOrResume` and `ReleaseFiles.resume`. */
  #startOffline(): void {
    const saved = this.#saved
    if (this.#hasStarted || saved === undefined) return
    const folder = this.world.options.settings?.rollback ? this.#memory.good! : this.link
    const release = this.#releaseAt(
      folder,
      folder === saved.release.folder ? saved.release.restartId : undefined,
    )
    this.#hasStarted = this.#isOffline = true
    this.step({ type: 'started', release, settledId: saved.settledId })
    this.step({
      type: 'desired',
      count: decideOffline(saved).action === 'run' ? saved.share! : 0,
      vacant: [],
    })
    assert(
      this.supervisor.table.running.size === saved.share,
      'invariant 7: an offline start runs the saved share',
    )
  }

  describe(): ListedAgent {
    const views = this.#views
    const { name, world } = this
    const record = { host: name, pid: 1, capacity: 1, nodes: [], copies: views.describe(() => 0) }
    return agentRecord({
      ...record,
      agentId: name,
      rollout: views.rollout,
      health: views.health(world.nowMs),
      reports: { traffic: views.traffic, bake: views.bake, rejectedFolder: this.#rejectedFolder },
    })
  }

  step(event: SupervisorEvent): void {
    if (this.#events !== undefined) return void this.#events.push(event)
    this.#events = [event]
    for (const each of this.#events) this.#step(each)
    this.#events = undefined
    const { supervisor, world } = this
    const { wakeAtMs } = supervisor
    if (wakeAtMs === undefined || wakeAtMs === this.#wakeAtMs) return
    assert(wakeAtMs > world.nowMs || event.type !== 'woke', 'a wake-up makes progress')
    this.#wakeAtMs = wakeAtMs
    this.#later(Math.max(0, wakeAtMs - world.nowMs), () => {
      if (this.#wakeAtMs !== wakeAtMs) return
      this.#wakeAtMs = undefined
      this.step({ type: 'woke' })
    })
  }

  onExit({ replica }: SimulatedProcess, exit: NodeExit): void {
    this.processes.delete(replica.id)
    if (this.supervisor.table.running.get(replica.id) === replica) this.#end(replica, exit)
  }

  /** The rules of `Agent` and `Restarts`. */
  followFleet(): void {
    if (!this.isConnected || !this.hasSession) return
    const { request, record, hosts, turns } = this.world
    const peers = hosts.filter(host => host !== this).map(({ published }) => published)
    const seen = [request, request?.asked.length, record, turns[0], ...peers]
    if (seen.some((each, index) => each !== this.#seen[index]))
      this.#readFleet(peers.flatMap(each => each?.agent ?? []))
    this.#seen = seen
    if (!this.#hasChanged) return
    this.#hasChanged = false
    this.#saved = {
      agentId: this.name,
      share: this.#count,
      target: null,
      isDrained: this.#count === 0,
      isStopped: false,
      ...this.#views.committed!,
    }
    const published = { agent: this.describe(), answer: this.#answer }
    if (JSON.stringify(published) === JSON.stringify(this.published)) return
    this.published = published
    // The caller and the other hosts see the change in the next turn.
    this.world.soon(() => {})
  }

  #readFleet(peers: readonly ListedAgent[]): void {
    const { request, record, turns } = this.world
    const others = peers.flatMap(releasesOf)
    const rejected = peers.flatMap(({ reports }) => reports?.rejectedFolder ?? [])
    if (!this.#hasStarted) this.#start(others, rejected)
    if (this.#isOffline) {
      this.#isOffline = false
      this.scale(this.#count)
    }
    if (this.#openRequest !== undefined && this.#openRequest !== request?.id)
      this.step({
        type: 'outcome',
        id: this.#openRequest,
        isCommitted: isCommitted(record, this.#openRequest),
      })
    if (this.#openRequest !== request?.id) this.#openRequest = undefined
    if (
      request?.asked.length &&
      request.id !== this.#announced &&
      this.supervisor.releases.pinned !== undefined
    ) {
      this.#announced = request.id
      this.#remember(this.supervisor.releases.proven!.path, this.link)
    }
    if (request?.asked.at(-1) === this && request.id !== this.#served) {
      this.#served = this.#openRequest = request.id
      this.step({
        type: 'restart',
        id: request.id,
        trialMs: TRIAL_MS,
        bakeMs: request.bakeMs,
        allowLongPolls: request.allowLongPolls,
        awaitsCommit: true,
        isCanary: false,
      })
    }
    const isRestarting = request !== undefined || peers.some(({ rollout }) => rollout !== undefined)
    this.step({
      type: 'fleetReleases',
      last: record.last,
      others,
      rejected,
      comparesFolders: true,
      isRestarting,
    })
    this.step({
      type: 'fleet',
      isReadyElsewhere: peers.some(({ health }) => health!.ready > 0),
      isNeeded: false,
    })
    if (turns[0] === this) this.step({ type: 'turn' })
  }

  /** The rules of `ReleaseFiles.first`. */
  #start(others: Parameters<typeof restartIdAtStart>[2], rejectedElsewhere: readonly string[]): void {
    const { record, options } = this.world
    const { link } = this
    const { good = link, rejected } = options.settings?.rollback ? this.#memory : { good: link, rejected: [] }
    const isRejected = [...rejected, ...rejectedElsewhere].includes(link) && record.last?.folder !== link
    const releaseAt = (folder: string): Release =>
      this.#releaseAt(
        folder,
        restartIdAtStart({ host: this.name, folder, comparesFolders: true }, record, others),
      )
    const release = releaseAt(isRejected ? good : link)
    const fallback = release.path === good ? undefined : releaseAt(good)
    this.#hasStarted = true
    if (fallback === undefined) this.#remember(good, link)
    this.step({ type: 'connection', hasServers: true })
    this.step({ type: 'started', release, fallback, settledId: release.info.restartId })
    this.scale(this.#count)
  }

  #remember(good: string, rejected?: string, mayRetry = false): void {
    this.#memory = {
      good,
      rejected: [...this.#memory.rejected, (!mayRetry && rejected) || good].filter(path => path !== good),
    }
    if (rejected !== good) this.#rejectedFolder = rejected
    this.#hasChanged = true
  }

  #boot(): void {
    const { options, random } = this.world
    const settings = {
      isCommand: true,
      hasStablePort: true,
      failOpen: false,
      rollback: false,
      maxReplicas: 9,
    }
    this.supervisor = new SupervisorMachine(
      { ...settings, maxMemoryBytes: 100, ...options.settings },
      { float: random, bytes: length => new Uint8Array(length) },
    )
    this.#views = new StatusReader(this.supervisor, this.name)
    this.#hasStarted = this.#isOffline = false
    this.isPortOpen = true
    this.#ports = this.#seen = []
    this.restriction = undefined
    this.waitLimits = waitLimitsOf()
    this.#answer = this.#openRequest = this.#announced = this.#rejectedFolder = this.#wakeAtMs = undefined
  }

  #loseSession(): void {
    this.hasSession = false
    this.published = undefined
    const { world } = this
    // A waiter queues again in its next session, and a holder goes on without the lock.
    const waits = this.#hasStarted && world.turns.includes(this) && !this.supervisor.table.hasTurn
    world.turns = [...world.turns.filter(host => host !== this), ...(waits ? [this] : [])]
  }

  #releaseAt(folder: string, restartId?: string): Release {
    return { path: folder, variables: this.variables, info: { folder, restartId } }
  }

  #step(given: SupervisorEvent): void {
    const { options, nowMs } = this.world
    const event = options.sabotage === undefined ? given : options.sabotage(given)
    if (event === undefined) return
    const before = this.routed
    const effects = this.supervisor.step({ ...event, nowMs })
    this.supervisor.validate()
    if (effects.length > 0 || event.type === 'resolved' || event.type === 'desired')
      this.#hasChanged = this.world.hasChanged = true
    for (const effect of effects) this.#run(effect)
    const hasFailedRestart = effects.some(effect => effect.type === 'answer' && effect.failure !== undefined)
    for (const effect of effects)
      if (effect.type === 'drain') this.#checkStop(effect.replica, before, hasFailedRestart)
    if (effects.some(({ type }) => PROGRESS.has(type))) this.world.onProgress()
  }

  #checkStop(
    { id }: ReplicaView,
    routedBefore: readonly SimulatedProcess[],
    hasFailedRestart: boolean,
  ): void {
    const { expectsFailOpen, hasDatabase, options } = this.world
    const process = this.processes.get(id)
    if (!expectsFailOpen || sizeOf(this.supervisor.desire!) === 0 || process === undefined) return
    const overlaps = options.settings?.overlap !== false
    // A successor whose restart has failed, here or on another host, must yield to its predecessor, even to an unready one.
    const hasFailedTrial = hasFailedRestart && !process.replica.isInstalled
    if (overlaps && process.isFit && routedBefore.includes(process))
      assert(
        this.routed.some(({ isFit }) => isFit || hasFailedTrial),
        'invariant 2: the last ready replica of a host stays',
      )
    if (!hasDatabase && process.replica.isInstalled && process.replica.problem?.startsWith('a check fails'))
      assert(
        this.replicas.some(({ replica }) => replica.isUp),
        'invariant 3: a shared failure leaves a replica running',
      )
  }

  #run(effect: SupervisorEffect): void {
    if ('replica' in effect) return this.#runFor(effect)
    const { world } = this
    switch (effect.type) {
      case 'route':
        this.#ports = effect.endpoints.map(({ port }) => port)
        this.restriction = effect.restriction
        return
      case 'limitWaits':
        this.waitLimits = effect.limits
        return
      case 'closePort':
        this.isPortOpen = false
        return this.#later(300, () => this.step({ type: 'portClosed' }))
      case 'openPort':
        assert(this.routed.length > 0, 'the port opens only with a replica')
        this.isPortOpen = true
        return
      case 'resolve':
        return this.step({ type: 'resolved', release: this.#releaseAt(this.link), warnings: [] })
      case 'remember':
        return this.#remember(effect.good.path, effect.rejected?.path, effect.mayRetry)
      case 'answer':
        if (effect.id === this.#served) this.#answer = effect
        return
      case 'askTurn':
        world.turns = [...world.turns, this]
        return
      case 'endTurn':
        world.turns = world.turns.filter(host => host !== this)
        return
      default:
    }
  }

  #runFor(effect: Extract<SupervisorEffect, { replica: unknown }>): void {
    const { replica } = effect
    const { id } = replica
    const process = this.processes.get(id)
    switch (effect.type) {
      case 'launch':
        this.launches++
        return this.#later(5, () => this.#spawn(replica))
      case 'probe':
        return this.#later(2, () =>
          this.step({
            type: 'replica',
            id,
            event: { type: 'probed', host: process?.isListening ? 'here' : undefined },
          }),
        )
      case 'verdict':
        if (process !== undefined) process.verdict = effect.verdict
        return
      case 'drain':
        assert(!this.#ports.includes(id), 'a replica leaves the routes before it drains')
        assert(
          this.routed.length > 0 || sizeOf(this.supervisor.desire!) > 0 || !this.isPortOpen,
          'the port closes first',
        )
        return this.#drain(id)
      case 'askToEnd':
        return process?.shutDown(effect.graceMs)
      case 'kill':
        return this.#later(5, () => process?.exit(null))
      case 'handOver':
        return process?.handOver(effect.to)
      default:
    }
  }

  #drain(id: number): void {
    this.#later(100, () => {
      if (this.world.traffic.pendingAt(this.processes.get(id)) > 0) return this.#drain(id)
      this.step({ type: 'replica', id, event: { type: 'drained' } })
    })
  }

  #spawn(replica: ReplicaView): void {
    if (replica.ending !== undefined) return this.#end(replica, { code: null, signal: 'SIGTERM' })
    if (replica.release === undefined)
      this.step({ type: 'located', id: replica.id, onDisk: this.#releaseAt(this.link) })
    // The first verdict must find the process.
    this.#events = []
    this.processes.set(replica.id, new SimulatedProcess(this, replica, replica.release!.path))
    const [spawned] = this.#events
    this.#events = undefined
    this.step(spawned!)
  }

  #end({ id }: ReplicaView, exit: NodeExit): void {
    this.step({ type: 'replica', id, event: { type: 'exited', exit } })
    this.#later(20, () => this.step({ type: 'released', id }))
  }

  /** A reboot cancels the call. */
  #later(delayMs: number, run: () => void): void {
    const { supervisor } = this
    this.world.after(delayMs, () => supervisor === this.supervisor && run())
  }
}
