// All decisions of a supervisor about its replicas. Each replica has a `ReplicaMachine`, which knows its state. The `HealerMachine`
// fills empty places, the `RolloutMachine` replaces running replicas, and the `ReleaseMachine` orders restarts and rollbacks.
// This machine passes the effects of each to the others, and derives the routes of the stable port. `Replicas` executes what
// remains. docs/architecture/supervisor.md explains the design.

import { assert, type Endpoint, type Machine, type Random } from '@conclave/core'
import { USAGE_EXIT_CODE } from './ending.ts'
import { FailureHistory } from './failure-history.ts'
import { HealerMachine, type HealerDecision, type HealerEvent } from './healer-machine.ts'
import { waitLimitsOf, type PortCounts, type WaitLimits } from './outcomes.ts'
import { restrictionOf, type Restriction } from './restriction.ts'
import type { Release } from './release.ts'
import type { ReleaseEffect, ReleaseEvent } from './release-events.ts'
import { ReleaseMachine } from './release-machine.ts'
import type { Repair } from './repairs.ts'
import type { ReplicaEffect, ReplicaEvent } from './replica-events.ts'
import type { ReplicaView } from './replica-machine.ts'
import {
  includes,
  ReplicaTable,
  sizeOf,
  type Desire,
  type LaunchOptions,
  type TableView,
} from './replica-table.ts'
import { RolloutMachine, type RolloutEffect, type RolloutEvent } from './rollout-machine.ts'
import type { LiveSettings, SupervisorSettings } from './settings.ts'
import { TrafficMeter, type HostTraffic } from './traffic-meter.ts'

export type SupervisorEvent =
  | ({ readonly type: 'desired' } & Desire)
  /**
   * The other hosts of the program have changed. `isReadyElsewhere`: one of them has a ready replica. `isNeeded`: the program
   * should run on other hosts, but none of them has a ready replica yet.
   */
  | { readonly type: 'fleet'; readonly isReadyElsewhere: boolean; readonly isNeeded: boolean }
  | { readonly type: 'configured'; readonly settings: LiveSettings }
  | { readonly type: 'connection'; readonly hasServers: boolean }
  | { readonly type: 'replica'; readonly id: number; readonly event: ReplicaEvent }
  /** The sessions of an exited replica have ended, so its successor can start. */
  | { readonly type: 'released'; readonly id: number }
  /** A replica without a pinned release starts from these files. */
  | { readonly type: 'located'; readonly id: number; readonly onDisk: Release }
  /** The stable port has counted these requests. `id` is absent if their replica has ended. */
  | ({ readonly type: 'answered'; readonly id: number | undefined } & PortCounts)
  | Extract<RolloutEvent, { type: 'measured' }>
  | Exclude<ReleaseEvent, { type: 'failed' | 'finished' | 'changed' | 'counted' | 'metered' }>
  /** Answers `askTurn`. */
  | { readonly type: 'turn' }
  /** Answers `closePort`. No further request can arrive. */
  | { readonly type: 'portClosed' }
  /** Stops all replicas. */
  | { readonly type: 'close' }
  | { readonly type: 'woke' }

export type SupervisorEffect =
  | ((ReplicaEffect | { readonly type: 'launch' | 'ended' }) & { readonly replica: ReplicaView })
  | {
      readonly type: 'route'
      readonly endpoints: readonly Endpoint[]
      readonly standby: Endpoint | undefined
      readonly restriction: Restriction | undefined
    }
  | { readonly type: 'limitWaits'; readonly limits: WaitLimits }
  | { readonly type: 'closePort' | 'openPort' }
  | ({ readonly type: 'decided' } & HealerDecision)
  | Extract<RolloutEffect, { type: 'repairing' | 'spared' | 'handOver' | 'askTurn' }>
  | { readonly type: 'endTurn' }
  /** `traffic` has a new report. */
  | { readonly type: 'metered' }
  | Exclude<ReleaseEffect, { type: 'rollOut' | 'cancel' }>
  /** Answers `close`. */
  | { readonly type: 'closed' }

const NOTHING: Desire = { count: 0, vacant: [] }

export class SupervisorMachine implements Machine<SupervisorEvent, SupervisorEffect> {
  readonly history = new FailureHistory()
  /** The agent's share. `undefined` until it is known. */
  desire: Desire | undefined
  /** How many replicas have been replaced, for any reason. */
  restarts = 0
  hasWorked = false
  hasJoined = false
  readonly #table: ReplicaTable
  readonly #releases: ReleaseMachine
  readonly #healer: HealerMachine
  readonly #rollout: RolloutMachine
  readonly #meter = new TrafficMeter()
  #life: 'open' | 'closing' | 'closed' = 'open'
  #port: 'open' | 'closing' | 'closed'
  #routes: readonly Endpoint[] = []
  #standby: Endpoint | undefined
  #restriction: Restriction | undefined
  #waitLimits = waitLimitsOf()
  #isNeeded = false
  #hadReady = false
  #wantsTurn = false
  /** Set while a surplus replica is the last ready replica. It stays until then. */
  #keepUntilMs: number | undefined
  #nowMs = 0
  #effects: SupervisorEffect[] = []

  constructor(settings: SupervisorSettings, random: Random) {
    this.#table = new ReplicaTable(settings)
    this.#healer = new HealerMachine(random, settings.healing)
    this.#rollout = new RolloutMachine(this.#table)
    this.#releases = new ReleaseMachine(this.#table)
    this.#port = settings.hasStablePort ? 'open' : 'closed'
  }

  get table(): TableView {
    return this.#table
  }

  get releases(): Readonly<Omit<ReleaseMachine, 'step'>> {
    return this.#releases
  }

  get traffic(): HostTraffic | undefined {
    return this.#meter.report
  }

  get wakeAtMs(): number | undefined {
    const deciders = this.#life === 'open' ? [this.#healer, this.#rollout, this.#releases, this.#meter] : []
    const times = [...deciders, ...this.#table.running.values()].map(({ wakeAtMs = Infinity }) => wakeAtMs)
    const earliestMs = Math.min(...times, this.#isKeeping ? this.#keepUntilMs! : Infinity)
    return earliestMs === Infinity ? undefined : earliestMs
  }

  /** Whether a restart is stopping this replica, to replace it. */
  isReplacing(replica: ReplicaView): boolean {
    return (
      this.#life === 'open' &&
      replica.isInstalled &&
      replica.ending?.isDismissed === true &&
      includes(this.#table.filled, replica.place) &&
      this.#releases.progress?.phase === 'replacing'
    )
  }

  step(event: SupervisorEvent & { readonly nowMs: number }): readonly SupervisorEffect[] {
    this.#effects = []
    this.#nowMs = event.nowMs
    this.#handle(event)
    do {
      this.#fill(event.type === 'desired')
      this.#forgiveIfRecovered()
    } while (this.#roll({ type: 'changed' }) || this.#deploy({ type: 'changed' }))
    if (this.#life === 'closing') this.#close()
    this.#table.prune()
    this.#route()
    this.#limitWaits()
    return this.#effects
  }

  #handle(event: SupervisorEvent): void {
    const table = this.#table
    switch (event.type) {
      case 'desired':
        this.desire = { count: event.count, vacant: event.vacant }
        return
      case 'fleet':
        table.isReadyElsewhere = event.isReadyElsewhere
        this.#isNeeded = event.isNeeded
        return
      case 'configured':
        return table.configure(event.settings)
      case 'connection':
        table.hasServers = event.hasServers
        return
      case 'replica':
        return this.#onReplicaEvent(table.running.get(event.id), event.event)
      case 'released':
        return this.#release(table.running.get(event.id)!)
      case 'measured':
        for (const [id, memoryBytes] of event.memory)
          this.#onReplicaEvent(table.running.get(id), { type: 'measured', memoryBytes })
        return void this.#roll(event)
      case 'answered': {
        const outcomes = this.#meter.countRequests(event, this.#nowMs)
        const replica = event.id === undefined ? undefined : table.running.get(event.id)
        return void this.#deploy({ type: 'counted', release: replica?.release, outcomes })
      }
      case 'located':
        table.running.get(event.id)!.release = this.#releases.identify(event.onDisk)
        return
      case 'started':
      case 'restart':
      case 'resolved':
      case 'outcome':
      case 'fleetReleases':
        return void this.#deploy(event)
      case 'turn':
        table.hasTurn = this.#wantsTurn
        return
      case 'portClosed':
        if (this.#port === 'closing') this.#port = 'closed'
        return
      case 'close':
        if (this.#life === 'open') this.#life = 'closing'
        return
      case 'woke':
        for (const replica of table.running.values()) this.#tell(replica, { type: 'woke' })
        if ((this.#healer.wakeAtMs ?? Infinity) <= this.#nowMs) this.#heal({ type: 'woke' })
        if (!this.#meter.onWake(this.#nowMs)) return
        this.#deploy({ type: 'metered' })
        this.#effects.push({ type: 'metered' })
    }
  }

  #onReplicaEvent(replica: ReplicaView | undefined, event: ReplicaEvent): void {
    if (replica === undefined || replica.state === 'exited') return
    if (event.type === 'reported' && event.report.type === 'attempts') {
      const outcomes = this.#meter.countAttempts(event.report, this.#nowMs)
      return void this.#deploy({ type: 'counted', release: replica.release, outcomes })
    }
    this.#tell(replica, event)
    if (event.type === 'probed') this.#roll({ type: 'probed', replica, listens: event.host !== undefined })
    if (event.type !== 'exited') return
    // The failure of a replica on trial stops a restart, but is no outage.
    if (replica.isInstalled && !replica.ending!.isDismissed)
      this.history.onFailure(replica.place, replica.problem!, this.#nowMs, replica.isKilledOnPurpose)
    const place = this.#table.placeOf(replica)
    // In a program that has worked, the cause is in its surroundings, and may pass.
    if (place !== undefined)
      place.isUnusable =
        event.exit.code === USAGE_EXIT_CODE && !this.#table.settings.isCommand && !this.hasWorked
  }

  #tell({ id }: ReplicaView, event: ReplicaEvent): void {
    const replica = this.#table.running.get(id)
    if (replica === undefined) return
    const effects = replica.step({ ...event, nowMs: this.#nowMs })
    for (const effect of effects) {
      if (effect.type === 'drain') this.#route()
      if (effect.type === 'kill' && this.#table.placeOf(replica) !== undefined)
        this.#heal({ type: 'silent', place: replica.place, reason: effect.reason })
      this.#effects.push({ ...effect, replica })
    }
    this.hasJoined ||= replica.reports.nodeIds.length > 0
    if (!this.#table.learnFrom(replica)) return
    this.hasWorked = true
    this.#heal({ type: 'reported', place: replica.place })
  }

  #release(replica: ReplicaView): void {
    const place = this.#table.placeOf(replica)
    this.#table.running.delete(replica.id)
    const { isFinished, restartDelayMs: delayMs } = replica.ending!
    const how = place?.isUnusable ? 'usage' : isFinished ? 'finished' : 'died'
    if (place !== undefined) this.#heal({ type: 'exited', place: replica.place, how, delayMs })
    this.#effects.push({ type: 'ended', replica })
  }

  #heal(event: HealerEvent): void {
    if (this.#life !== 'open') return
    for (const effect of this.#healer.step({ ...event, nowMs: this.#nowMs })) {
      if (effect.type === 'decided') this.#effects.push(effect)
      if (effect.type === 'launch')
        this.#install(this.#launch(effect.place, { release: this.#rollout.releaseFor(effect.place) }))
      if (effect.type === 'stop') this.#tell(this.#table.places.get(effect.place)!.replica, { type: 'stop' })
    }
  }

  /** Returns whether the rollout machine has done anything. */
  #roll(event: RolloutEvent): boolean {
    if (this.#life !== 'open') return false
    const effects = this.#rollout.step({ ...event, nowMs: this.#nowMs })
    for (const effect of effects) this.#apply(effect)
    return effects.length > 0
  }

  /** Returns whether the release machine has done anything. */
  #deploy(event: ReleaseEvent): boolean {
    if (this.#life !== 'open') return false
    const effects = this.#releases.step({ ...event, nowMs: this.#nowMs })
    this.#table.trust = this.#releases.trust
    for (const effect of effects) {
      if (effect.type === 'rollOut' || effect.type === 'cancel') this.#roll(effect)
      else this.#effects.push(effect)
    }
    return effects.length > 0
  }

  #apply(effect: RolloutEffect): void {
    switch (effect.type) {
      case 'launchBeside':
        return void this.#launch(effect.place, effect)
      case 'relaunch':
        return this.#heal({ type: 'outdated', place: effect.place })
      case 'promote':
        this.#heal({ type: 'adopted', place: effect.replica.place })
        return this.#install(effect.replica)
      case 'stop':
        return this.#tell(effect.replica, { type: 'stop', problem: effect.problem })
      case 'spared':
        this.#onSpared(effect.repair)
        break
      case 'finished':
        if (effect.failure === undefined && effect.successors.length > 0) this.history.onDeployed()
        if (this.#wantsTurn) this.#effects.push({ type: 'endTurn' })
        this.#wantsTurn = this.#table.hasTurn = false
        return void this.#deploy(effect)
      case 'failed':
        return void this.#deploy(effect)
      case 'relieve':
        this.#table.relieve(effect.replica, effect.successor)
        return this.#tell(effect.replica, { type: 'relieve' })
      case 'handOver':
        this.#tell(effect.replica, { type: 'handingOver', election: effect.election })
        break
      case 'askTurn':
        if (this.#wantsTurn) return
        this.#wantsTurn = true
        break
      default:
    }
    this.#effects.push(effect)
  }

  /** A replica that stays above its memory limit is ready, so only its failures can make it a problem. */
  #onSpared({ cause, replica, problem }: Repair): void {
    if (cause === 'memory') this.history.onFailure(replica.place, problem, this.#nowMs)
  }

  #launch(place: number, options: LaunchOptions): ReplicaView {
    const replica = this.#table.add(place, { ...options, release: options.release ?? this.#releases.pinned })
    this.#effects.push({ type: 'launch', replica })
    return replica
  }

  #install(replica: ReplicaView): void {
    if (this.#table.install(replica)) this.restarts++
    this.#tell(replica, { type: 'installed' })
  }

  /** Brings the filled places in line with the share. A host that gives up its last replica first closes its port. */
  #fill(isRepeated: boolean): void {
    const desire = this.#life === 'open' ? this.desire && this.#withLastReady(this.desire) : NOTHING
    if (desire === undefined) return
    if (sizeOf(desire) === 0 && this.#port === 'open') {
      // A load balancer tries another host after a refused connection, but passes a 503 on.
      this.#port = 'closing'
      this.#effects.push({ type: 'closePort' })
    }
    if (sizeOf(desire) === 0 && this.#port === 'closing') return
    const { count, vacant } = this.#table.filled
    if (!isRepeated && desire.count === count && isSameList(desire.vacant, vacant)) return
    this.#table.filled = desire
    this.#heal({ type: 'desired', ...desire })
  }

  /**
   * Adds the place of a surplus replica while no other is ready. Without `failOpen`, the wait ends after the start timeout, because
   * the others may become ready only when this replica has given up its lock.
   */
  #withLastReady(desire: Desire): Desire {
    const { ready, settings, startTimeout } = this.#table
    const isNeeded =
      (sizeOf(desire) > 0 || this.#isNeeded) && !ready.some(({ place }) => includes(desire, place))
    const last = isNeeded ? ready.find(({ place }) => !desire.vacant.includes(place)) : undefined
    if (last === undefined) this.#keepUntilMs = undefined
    else this.#keepUntilMs ??= settings.failOpen ? Infinity : this.#nowMs + startTimeout.ms
    if (last === undefined || !this.#isKeeping) return desire
    const between = Array.from({ length: last.place - desire.count }, (_, index) => desire.count + index)
    return { count: last.place + 1, vacant: [...desire.vacant, ...between] }
  }

  get #isKeeping(): boolean {
    return this.#keepUntilMs !== undefined && this.#keepUntilMs > this.#nowMs
  }

  /** After a shared failure, the other replicas get as many checks to recover as they had to fail. */
  #forgiveIfRecovered(): void {
    const hasReady = this.#table.ready.length > 0
    if (hasReady && !this.#hadReady && this.#table.settings.failOpen)
      for (const replica of this.#table.wanted) this.#tell(replica, { type: 'forgiven' })
    this.#hadReady = hasReady
  }

  #route(): void {
    if (!this.#table.settings.hasStablePort) return
    const { routed } = this.#table
    const endpoints = routed.map(({ endpoint }) => endpoint!)
    const standby = this.#table.standby?.endpoint
    const restriction = restrictionOf(routed, this.#table)
    const isSameRestriction = JSON.stringify(restriction) === JSON.stringify(this.#restriction)
    if (!isSameList(endpoints, this.#routes) || standby !== this.#standby || !isSameRestriction)
      this.#effects.push({ type: 'route', endpoints, standby, restriction })
    this.#restriction = restriction
    this.#standby = standby
    this.#routes = endpoints
    const isWanted = this.#life === 'open' && (sizeOf(this.desire ?? NOTHING) > 0 || this.#isKeeping)
    if (this.#port === 'open' || !isWanted || endpoints.length === 0) return
    this.#port = 'open'
    this.#effects.push({ type: 'openPort' })
  }

  #limitWaits(): void {
    const limits = waitLimitsOf(this.#releases.p99Ms)
    if (limits.abandonedMs !== this.#waitLimits.abandonedMs)
      this.#effects.push({ type: 'limitWaits', limits })
    this.#waitLimits = limits
  }

  /** The cluster's leader ends last, so that it can record the workers' last results. */
  #close(): void {
    if (this.#port !== 'closed') return
    const running = [...this.#table.running.values()]
    const others = running.filter(({ reports }) => reports.member?.role !== 'leader')
    for (const replica of others.length > 0 ? others : running) this.#tell(replica, { type: 'stop' })
    if (running.length > 0) return
    this.#life = 'closed'
    this.#effects.push({ type: 'closed' })
  }

  validate(): void {
    for (const machine of [this.#healer, this.#rollout, this.#releases, ...this.#table.running.values()])
      machine.validate()
    for (const replica of this.#table.running.values())
      assert(
        !replica.isInstalled || replica.ending !== undefined || this.#table.placeOf(replica) !== undefined,
        'a replica that has lost its place ends',
      )
  }

  inspect(): unknown {
    return {
      port: this.#port,
      replicas: [...this.#table.running.values()].map(replica => replica.inspect()),
      healer: this.#healer.inspect(),
      rollout: this.#rollout.inspect(),
      releases: this.#releases.inspect(),
    }
  }
}

function isSameList<Item>(a: readonly Item[], b: readonly Item[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index])
}
