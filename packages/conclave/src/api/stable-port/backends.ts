import { Agent } from 'node:http'
import type { StablePortEvent } from '@conclave/cluster'
import type { Endpoint } from '@conclave/core'
import { FailurePenalty, PenaltyDuration } from './failure-penalty.ts'

/** The proxy must close an idle connection before the replica does, or a request could cross the close. Gunicorn waits only 2 s. */
const KEEP_ALIVE_TIMEOUT_MS = 1_000
const REFUSAL_REPORT_INTERVAL_MS = 1_000
/** Shares of `maxPending`. The gap keeps a replica at the threshold from causing an event for each request. */
const CROWDED_ABOVE = 0.5
const UNCROWDED_AT = 0.4

export interface BackendSettings {
  readonly maxPending: number
  readonly onEvent: (event: StablePortEvent) => void
  /** Monotonic, in milliseconds. */
  readonly now: () => number
}

export interface OpenRequest {
  /** Ends the request if it would never end by itself. */
  onDrain(): void
}

/** One replica, with its connections and its open requests. */
export class Backend {
  readonly endpoint: Endpoint
  readonly agent = new Agent({ keepAlive: true, timeout: KEEP_ALIVE_TIMEOUT_MS })
  readonly open = new Set<OpenRequest>()
  /** The open requests whose response has not begun. */
  readonly #pendingSince = new Map<OpenRequest, number>()
  readonly penalty: FailurePenalty
  readonly #settings: BackendSettings
  readonly #penaltyDuration: PenaltyDuration
  #onDrained: (() => void) | undefined
  #isRouted = false
  #isCrowded = false
  #refusalReportedAt = -Infinity

  constructor(endpoint: Endpoint, settings: BackendSettings, penaltyDuration: PenaltyDuration) {
    this.endpoint = endpoint
    this.penalty = new FailurePenalty(penaltyDuration, settings.maxPending)
    this.#settings = settings
    this.#penaltyDuration = penaltyDuration
  }

  get pending(): number {
    return this.#pendingSince.size
  }

  setRouted(isRouted: boolean): void {
    this.#isRouted = isRouted
    this.#reportCrowding()
  }

  get isDraining(): boolean {
    return this.#onDrained !== undefined
  }

  add(request: OpenRequest): void {
    this.open.add(request)
    this.#pendingSince.set(request, this.#settings.now())
    this.#reportCrowding()
  }

  onResponse(request: OpenRequest, status: number): void {
    const since = this.#pendingSince.get(request)
    if (since === undefined) return
    this.#pendingSince.delete(request)
    this.#reportCrowding()
    if (status >= 500) return this.onFailure()
    this.penalty.onSuccess()
    this.#penaltyDuration.onSuccess(this.#settings.now() - since)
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

  remove(request: OpenRequest): void {
    this.open.delete(request)
    this.#pendingSince.delete(request)
    this.#reportCrowding()
    if (this.open.size === 0) this.#onDrained?.()
  }

  async drain(): Promise<void> {
    await new Promise<void>(resolve => {
      this.#onDrained = resolve
      if (this.open.size === 0) resolve()
      for (const request of this.open) request.onDrain()
    })
    // Idle connections would delay the replica's own shutdown.
    this.agent.destroy()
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
  #turn = 0

  constructor(settings: BackendSettings) {
    this.#settings = settings
  }

  get hasHealthy(): boolean {
    return this.#healthy.length > 0
  }

  route(replicas: readonly Endpoint[]): void {
    for (const [port, backend] of this.#byPort)
      if (backend.open.size === 0 && !this.#healthy.includes(backend)) this.#byPort.delete(port)
    const previous = this.#healthy
    this.#healthy = replicas.map(endpoint => {
      const known = this.#byPort.get(endpoint.port)
      const backend =
        known?.endpoint.host === endpoint.host
          ? known
          : new Backend(endpoint, this.#settings, this.#penaltyDuration)
      this.#byPort.set(endpoint.port, backend)
      return backend
    })
    for (const backend of [...previous, ...this.#healthy]) backend.setRouted(this.#healthy.includes(backend))
  }

  async drain(port: number): Promise<void> {
    const backend = this.#byPort.get(port)
    this.#byPort.delete(port)
    await backend?.drain()
  }

  /**
   * Returns the replica with the fewest pending requests and recent failures, unless all are full. Equal replicas take turns.
   * Open streams do not count, or a new replica would get all requests until it had as many WebSockets as the others.
   */
  pick(except: readonly Backend[]): Backend | undefined {
    const { length } = this.#healthy
    const now = this.#settings.now()
    let best: Backend | undefined
    let bestLoad = Infinity
    this.#turn++
    for (let index = 0; index < length; index++) {
      const backend = this.#healthy[(this.#turn + index) % length]!
      if (backend.pending >= this.#settings.maxPending || except.includes(backend)) continue
      const load = backend.pending + backend.penalty.loadAt(now)
      if (load >= bestLoad) continue
      best = backend
      bestLoad = load
    }
    for (const backend of this.#healthy) backend.penalty.onPick(backend === best)
    return best
  }
}
