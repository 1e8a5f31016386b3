import { deferred, type Deferred, type Endpoint } from '@conclave/core'
import type { Restriction } from '../machines/restriction.ts'
import { ConnectionPool } from './connection-pool.ts'
import { FailurePenalty, PenaltyDuration } from './failure-penalty.ts'
import type { BackendEvent } from './messages.ts'
import { ResponseCounter } from './response-counter.ts'

const REFUSAL_REPORT_INTERVAL_MS = 1_000
/** One timer checks all pending requests of a replica, because a timer for each request would cost throughput. */
const WAIT_CHECK_INTERVAL_MS = 250
/** Shares of `maxPending`. The gap keeps a replica at the threshold from causing an event for each request. */
const CROWDED_ABOVE = 0.5
const UNCROWDED_AT = 0.4

export interface BackendSettings {
  readonly maxPending: number
  readonly onEvent: (event: BackendEvent) => void
  /** Monotonic, in milliseconds. */
  readonly now: () => number
}

export interface OpenRequest {
  /** A WebSocket or an event stream. */
  readonly isEndless?: boolean
  /** Ends the request if it would never end by itself. */
  onDrain(): void
  /** Called periodically until the response begins. */
  onPending?(): void
}

/** A replica's record of an open request. Only `Backend` changes it. */
export interface RequestEntry {
  readonly backend: Backend
  readonly request: OpenRequest
  index: number
  /** `undefined` once the response has begun. */
  pendingSince: number | undefined
  /** The time until the response began. */
  latencyMs: number
}

/** One replica, with its connections and its open requests. */
export class Backend {
  readonly endpoint: Endpoint
  readonly pool: ConnectionPool
  readonly penalty: FailurePenalty
  readonly counter: ResponseCounter
  /**
   * Do not use a `Set` or a `Map` here. V8 links each discarded hash table to its successor, so one table in the old generation
   * keeps all later requests alive until a full garbage collection.
   */
  readonly #open: RequestEntry[] = []
  readonly #settings: BackendSettings
  readonly #penaltyDuration: PenaltyDuration
  #pending = 0
  #settled: Deferred<void> | undefined
  #onDrained: (() => void) | undefined
  #isRouted = false
  #checksWaits = false
  #isCrowded = false
  #refusalReportedAt = -Infinity

  constructor(endpoint: Endpoint, settings: BackendSettings, penaltyDuration: PenaltyDuration) {
    this.endpoint = endpoint
    this.pool = new ConnectionPool(endpoint, settings.now)
    this.penalty = new FailurePenalty(penaltyDuration, settings.maxPending)
    this.#settings = settings
    this.#penaltyDuration = penaltyDuration
    this.counter = new ResponseCounter(endpoint.port, settings.onEvent)
  }

  /** The number of open requests whose response has not begun. */
  get pending(): number {
    return this.#pending
  }

  get isIdle(): boolean {
    return this.#open.length === 0
  }

  setRouted(isRouted: boolean): void {
    this.#isRouted = isRouted
    this.#reportCrowding()
  }

  get isDraining(): boolean {
    return this.#onDrained !== undefined
  }

  add(request: OpenRequest): RequestEntry {
    const entry = {
      backend: this,
      request,
      index: this.#open.length,
      pendingSince: this.#settings.now(),
      latencyMs: 0,
    }
    this.#open.push(entry)
    this.#pending++
    this.#reportCrowding()
    this.#checkWaitsSoon()
    return entry
  }

  onResponse(entry: RequestEntry, status: number): void {
    const since = entry.pendingSince
    if (since === undefined) return
    entry.latencyMs = this.#settings.now() - since
    this.#endPending(entry)
    if (status >= 500) return this.onFailure()
    this.penalty.onSuccess()
    this.#penaltyDuration.onSuccess(entry.latencyMs)
  }

  /** Adds a request to the program's traffic. */
  count({ pendingSince, latencyMs }: RequestEntry, hasFailed: boolean, isLate: boolean): void {
    const waitedMs = pendingSince === undefined ? latencyMs : this.#settings.now() - pendingSince
    this.counter.add(hasFailed, waitedMs, isLate)
  }

  onFailure(): void {
    this.penalty.onFailure(this.#settings.now())
  }

  onRefused(): void {
    const now = this.#settings.now()
    if (now - this.#refusalReportedAt < REFUSAL_REPORT_INTERVAL_MS) return
    this.#refusalReportedAt = now
    this.#settings.onEvent({ type: 'refused', port: this.endpoint.port })
  }

  /** Call it once for each entry. */
  remove(entry: RequestEntry): void {
    const last = this.#open.pop()!
    if (last !== entry) {
      last.index = entry.index
      this.#open[entry.index] = last
    }
    if (entry.pendingSince !== undefined) this.#endPending(entry)
    if (this.isIdle) this.#onDrained?.()
    this.checkSettled()
  }

  /** Resolves when only endless requests are open. */
  settle(): Promise<void> {
    const { promise } = (this.#settled ??= deferred())
    this.checkSettled()
    return promise
  }

  /** Call it when a request has become endless. */
  checkSettled(): void {
    if (this.#settled === undefined || !this.#open.every(({ request }) => request.isEndless)) return
    this.#settled.resolve()
    this.#settled = undefined
  }

  async drain(): Promise<void> {
    await new Promise<void>(resolve => {
      this.#onDrained = resolve
      if (this.isIdle) resolve()
      for (const { request } of [...this.#open]) request.onDrain()
    })
    // Idle connections would delay the replica's own shutdown.
    this.pool.close()
  }

  #checkWaitsSoon(): void {
    if (this.#checksWaits || this.#pending === 0) return
    this.#checksWaits = true
    setTimeout(() => {
      this.#checksWaits = false
      for (const { request, pendingSince } of this.#open)
        if (pendingSince !== undefined) request.onPending?.()
      this.#checkWaitsSoon()
    }, WAIT_CHECK_INTERVAL_MS).unref()
  }

  #endPending(entry: RequestEntry): void {
    entry.pendingSince = undefined
    this.#pending--
    this.#reportCrowding()
  }

  #reportCrowding(): void {
    const { maxPending, onEvent } = this.#settings
    const threshold = maxPending * (this.#isCrowded ? UNCROWDED_AT : CROWDED_ABOVE)
    const isCrowded = this.#isRouted && this.pending > threshold
    if (isCrowded === this.#isCrowded) return
    this.#isCrowded = isCrowded
    onEvent({ type: 'crowded', port: this.endpoint.port, isCrowded })
  }
}

/** Balances requests over the healthy replicas. */
export class Backends {
  readonly #settings: BackendSettings
  readonly #penaltyDuration = new PenaltyDuration()
  /** Also has the replicas that are out of the rotation, but still have requests. */
  readonly #byPort = new Map<number, Backend>()
  #healthy: readonly Backend[] = []
  #standby: Backend | undefined
  /** The healthy replicas outside and inside the restriction. */
  #trusted: readonly Backend[] = []
  #restricted: readonly Backend[] = []
  #samplesPerSecond = 0
  /** The samples of the latest second that had any. */
  #samples = { sinceMs: -Infinity, count: 0 }
  #turn = 0

  constructor(settings: BackendSettings) {
    this.#settings = settings
  }

  get hasHealthy(): boolean {
    return this.#healthy.length > 0
  }

  route(replicas: readonly Endpoint[], standby?: Endpoint, restriction?: Restriction): void {
    for (const [port, backend] of this.#byPort)
      if (backend.isIdle && !this.#healthy.includes(backend) && backend !== this.#standby)
        this.#byPort.delete(port)
    const previous = this.#healthy
    this.#healthy = replicas.map(endpoint => this.#backendAt(endpoint))
    this.#restricted = this.#healthy.filter(({ endpoint }) => restriction?.ports.includes(endpoint.port))
    this.#trusted = this.#healthy.filter(backend => !this.#restricted.includes(backend))
    this.#samplesPerSecond = restriction?.samplesPerSecond ?? 0
    this.#standby = standby && this.#backendAt(standby)
    for (const backend of [...previous, ...this.#healthy]) backend.setRouted(this.#healthy.includes(backend))
  }

  #backendAt(endpoint: Endpoint): Backend {
    const known = this.#byPort.get(endpoint.port)
    const backend =
      known?.endpoint.host === endpoint.host
        ? known
        : new Backend(endpoint, this.#settings, this.#penaltyDuration)
    this.#byPort.set(endpoint.port, backend)
    return backend
  }

  async drain(port: number, keepsStreams = false): Promise<void> {
    const backend = this.#byPort.get(port)
    if (keepsStreams) return backend?.settle()
    this.#byPort.delete(port)
    await backend?.drain()
  }

  /** Charges a shed request to the healthy replicas in turn, because all of them are full. */
  countShed(): void {
    this.#healthy[this.#turn % this.#healthy.length]?.counter.addShed()
  }

  /** Returns `undefined` if all replicas are full. Only a request that counts as traffic can be a suspect's sample. */
  pick(except: readonly Backend[], maySample: boolean = false): Backend | undefined {
    const now = this.#settings.now()
    this.#turn++
    const sample = maySample && this.#samplesPerSecond > 0 ? this.#pickSample(except, now) : undefined
    const best =
      sample ??
      this.#leastLoaded(this.#trusted, except, now) ??
      this.#leastLoaded(this.#restricted, except, now)
    for (const backend of this.#healthy) backend.penalty.onPick(backend === best)
    if (best !== undefined || except.length === 0) return best
    return this.#standby !== undefined && !except.includes(this.#standby) ? this.#standby : undefined
  }

  #pickSample(except: readonly Backend[], now: number): Backend | undefined {
    if (now - this.#samples.sinceMs >= 1_000) this.#samples = { sinceMs: now, count: 0 }
    if (this.#samples.count >= this.#samplesPerSecond) return undefined
    const sample = this.#leastLoaded(this.#restricted, except, now)
    if (sample !== undefined) this.#samples.count++
    return sample
  }

  /**
   * Returns the replica with the fewest pending requests and recent failures, unless all are full. Equal replicas take turns.
   * Open streams do not count, or a new replica would get all requests until it had as many WebSockets as the others.
   */
  #leastLoaded(backends: readonly Backend[], except: readonly Backend[], now: number): Backend | undefined {
    const { length } = backends
    let best: Backend | undefined
    let bestLoad = Infinity
    for (let index = 0; index < length; index++) {
      const backend = backends[(this.#turn + index) % length]!
      if (backend.pending >= this.#settings.maxPending || except.includes(backend)) continue
      const load = backend.pending + backend.penalty.loadAt(now)
      if (load >= bestLoad) continue
      best = backend
      bestLoad = load
    }
    return best
  }
}
