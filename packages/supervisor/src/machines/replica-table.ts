import { commonStage, sharedStage, Stage, StartTimeout } from './readiness.ts'
import type { Release } from './release.ts'
import { ReplicaMachine, type Doubt, type ReplicaView } from './replica-machine.ts'
import type { LiveSettings, SupervisorSettings } from './settings.ts'

/** One numbered position on a host. Its replicas follow each other. */
export interface Place {
  readonly replica: ReplicaView
  readonly restarts: number
  /** The latest replica here that was up. */
  lastUp?: ReplicaView | undefined
  /** How far the next replica must get. It is fixed when `lastUp` begins to end, before others take over its roles. */
  expected?: Stage | undefined
  isUnusable?: boolean
}

/** How many places an agent fills. The `vacant` places below `count` get no replica. */
export interface Desire {
  readonly count: number
  readonly vacant: readonly number[]
}

export function includes({ count, vacant }: Desire, place: number): boolean {
  return place < count && !vacant.includes(place)
}

export function sizeOf({ count, vacant }: Desire): number {
  return count - new Set(vacant.filter(place => place < count)).size
}

export interface LaunchOptions {
  readonly release?: Release | undefined
  /** How far the replica must get, whatever the others have done. */
  readonly atLeast?: Stage | undefined
  /** A slow start is expected, so exceeding the start timeout does not raise it. */
  readonly mayHang?: boolean | undefined
}

/** What a restart has found out about the releases of this host. */
export interface Trust {
  /** The restart pauses until the verdict on this release. */
  readonly suspect?: Release | undefined
  /** The requests that this verdict needs. */
  readonly samplesPerSecond?: number | undefined
  /** All other releases are rejected. */
  readonly rollbackTo?: Release | undefined
}

/** The two replicas of a leader trial. */
interface Relief {
  readonly old: ReplicaView
  readonly successor: ReplicaView
  /** Some programs pass the check of their registration only while they lead. */
  readonly tolerated: readonly Doubt[]
}

/** What the other machines and the shell see of the table. */
export interface TableView extends Readonly<
  Pick<
    ReplicaTable,
    | 'settings'
    | 'wanted'
    | 'wantedAt'
    | 'ready'
    | 'beside'
    | 'hasSparePort'
    | 'hasServers'
    | 'hasTurn'
    | 'trust'
    | 'isRejected'
    | 'hasRetiring'
    | 'isReadyElsewhere'
  >
> {
  readonly startTimeout: Pick<StartTimeout, 'ms'>
  readonly running: ReadonlyMap<number, ReplicaView>
  readonly places: ReadonlyMap<number, Readonly<Place>>
  readonly sorted: readonly Readonly<Place>[]
  placeOf(replica: ReplicaView): Readonly<Place> | undefined
}

/** The replicas of one agent. Only `SupervisorMachine` changes this table. */
export class ReplicaTable {
  readonly settings: SupervisorSettings
  readonly startTimeout: StartTimeout
  /** Each replica by id, from its launch until its sessions have ended. */
  readonly running = new Map<number, ReplicaMachine>()
  readonly places = new Map<number, Place>()
  /** The places in their order. */
  sorted: readonly Place[] = []
  /** The places that have a replica now. They can exceed the agent's share while a surplus replica is still needed. */
  filled: Desire = { count: 0, vacant: [] }
  hasServers = false
  /** Whether another host has a ready replica of this program. */
  isReadyElsewhere = false
  /** Whether this host holds the fleet's lock for stopping a replica. */
  hasTurn = false
  trust: Trust = {}
  #lastRelief: Relief | undefined
  #launches = 0
  #sendsReady = false

  constructor(settings: SupervisorSettings) {
    this.settings = { ...settings }
    this.startTimeout = new StartTimeout(settings.healing?.startTimeoutMs)
  }

  /** Changes the settings in place, because the running replicas share that object. */
  configure(settings: LiveSettings): void {
    Object.assign(this.settings, settings)
    this.startTimeout.fixedMs = settings.healing?.startTimeoutMs
  }

  /** The present replica of each place that should have one. */
  get wanted(): readonly ReplicaView[] {
    return this.sorted.map(({ replica }) => replica).filter(({ place }) => includes(this.filled, place))
  }

  get ready(): readonly ReplicaView[] {
    return this.wanted.filter(({ state }) => state === 'ready')
  }

  /** The replicas that get new requests from the stable port. */
  get routed(): readonly ReplicaView[] {
    const relief = this.#relief
    const ready = this.ready.filter(replica => replica !== relief?.old)
    if (relief === undefined)
      return ready.length > 0 ? ready : this.wanted.filter(({ isFallback }) => isFallback)
    const others = ready.length > 0 ? ready : [relief.successor]
    // The old leader has survived its handover, and may be the only replica that is not a suspect.
    const isNeeded = this.trust.suspect !== undefined && this.standby?.state === 'ready'
    return isNeeded && relief.old.reports.leads.length === 0 ? [...others, relief.old] : others
  }

  isRejected({ release }: ReplicaView): boolean {
    return this.trust.rollbackTo !== undefined && release !== this.trust.rollbackTo
  }

  /** Whether a replica still runs although its successor has taken its place. */
  get hasRetiring(): boolean {
    return [...this.running.values()].some(each => each.isInstalled && this.placeOf(each) === undefined)
  }

  /** The old replica of a leader trial, once it has drained. The port retries a request there if the successor dies. */
  get standby(): ReplicaView | undefined {
    const old = this.#relief?.old
    return old?.isFallback && !old.isBeingRelieved ? old : undefined
  }

  /**
   * Takes an old leader out of the routes while its successor is on trial and can serve. Either may exit when the lead moves,
   * so the successor gets requests only if no other replica is ready.
   */
  relieve(old: ReplicaView, successor: ReplicaView): void {
    this.#lastRelief = { old, successor, tolerated: successor.doubt() === undefined ? [] : ['instance'] }
  }

  get #relief(): Relief | undefined {
    const { successor, tolerated } = this.#lastRelief ?? {}
    return successor?.state === 'trial' && successor.doubt(tolerated) === undefined
      ? this.#lastRelief
      : undefined
  }

  /** The successor that runs beside the replica of its place. */
  get beside(): ReplicaView | undefined {
    return [...this.running.values()].find(({ isInstalled }) => !isInstalled)
  }

  get hasSparePort(): boolean {
    return (
      [...this.running.values()].filter(({ state }) => state !== 'exited').length < this.settings.maxReplicas
    )
  }

  wantedAt(place: number): ReplicaView | undefined {
    return includes(this.filled, place) ? this.places.get(place)?.replica : undefined
  }

  /** Returns `undefined` for a replica that does not have its place. */
  placeOf(replica: ReplicaView): Place | undefined {
    const place = this.places.get(replica.place)
    return place?.replica === replica ? place : undefined
  }

  /** Adds a replica that has no place yet. */
  add(place: number, { release, atLeast = Stage.runs, mayHang = false }: LaunchOptions = {}): ReplicaView {
    const { settings, startTimeout } = this
    const { lastUp, expected } = this.places.get(place) ?? {}
    const common = expected ?? this.#commonStage()
    // In a new place, a program may wait for the leadership before it listens.
    const learned = lastUp === undefined ? commonStage([common, Stage.connected]) : common
    const replica: ReplicaMachine = new ReplicaMachine(++this.#launches, place, {
      settings,
      startTimeout: mayHang ? new StartTimeout(startTimeout.ms) : startTimeout,
      expectedStage: () => Math.max(atLeast, learned, this.#sharedStage()) as Stage,
      hasServers: () => this.hasServers,
      sendsReady: () => this.#sendsReady,
      isLastResort: () =>
        lastUp !== undefined && replica.isInstalled && !this.wanted.some(({ isUp }) => isUp),
    })
    replica.release = release
    this.running.set(replica.id, replica)
    return replica
  }

  /** Gives a replica its place. Returns whether it replaces another. */
  install(replica: ReplicaView): boolean {
    const { lastUp, expected, restarts = -1 } = this.places.get(replica.place) ?? {}
    this.places.set(replica.place, { replica, restarts: restarts + 1, lastUp, expected })
    this.sorted = [...this.places.values()].sort((a, b) => a.replica.place - b.replica.place)
    return restarts >= 0
  }

  /** Notes how far the replica of a place has got. Returns whether it has just come up. */
  learnFrom(replica: ReplicaView): boolean {
    this.#sendsReady ||= replica.hasSignalled
    const place = this.placeOf(replica)
    if (place === undefined || !replica.wasUp) return false
    const isNew = place.lastUp !== replica
    if (isNew) Object.assign(place, { lastUp: replica, expected: undefined })
    if (replica.ending !== undefined) place.expected ??= this.#commonStage()
    return isNew
  }

  /** Forgets the surplus places whose replicas have ended. */
  prune(): void {
    for (const [index, { replica }] of this.places)
      if (index >= this.filled.count && !this.running.has(replica.id)) this.places.delete(index)
    this.sorted = this.sorted.filter(({ replica }) => this.places.has(replica.place))
  }

  #commonStage(): Stage {
    return commonStage(this.sorted.flatMap(({ lastUp }) => lastUp?.stage ?? []))
  }

  /** Only some replicas of a module may join the cluster. */
  #sharedStage(): Stage {
    if (!this.settings.isCommand) return Stage.runs
    return sharedStage(this.wanted.filter(({ isUp }) => isUp).map(({ stage }) => stage))
  }
}
