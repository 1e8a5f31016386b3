import { Agent } from 'node:http'
import type { Endpoint } from '@conclave/core'

/** The proxy must close an idle connection before the copy does, or a request could cross the close. Gunicorn waits only 2 s. */
const KEEP_ALIVE_TIMEOUT_MS = 1_000

export interface OpenRequest {
  /** Ends the request if it would never end by itself. */
  onDrain(): void
}

/** One copy, with its connections and its open requests. */
export class Backend {
  readonly endpoint: Endpoint
  readonly agent = new Agent({ keepAlive: true, timeout: KEEP_ALIVE_TIMEOUT_MS })
  readonly open = new Set<OpenRequest>()
  /** The open requests whose response has not begun. */
  readonly pending = new Set<OpenRequest>()
  #onDrained: (() => void) | undefined

  constructor(endpoint: Endpoint) {
    this.endpoint = endpoint
  }

  get isDraining(): boolean {
    return this.#onDrained !== undefined
  }

  add(request: OpenRequest): void {
    this.open.add(request)
    this.pending.add(request)
  }

  remove(request: OpenRequest): void {
    this.open.delete(request)
    this.pending.delete(request)
    if (this.open.size === 0) this.#onDrained?.()
  }

  async drain(): Promise<void> {
    await new Promise<void>(resolve => {
      this.#onDrained = resolve
      if (this.open.size === 0) resolve()
      for (const request of this.open) request.onDrain()
    })
    // Idle connections would delay the copy's own shutdown.
    this.agent.destroy()
  }
}

/** Balances requests over the healthy copies. */
export class Backends {
  readonly #maxPending: number
  /** Also has the copies that are out of the rotation, but still have requests. */
  readonly #byPort = new Map<number, Backend>()
  #healthy: readonly Backend[] = []
  #turn = 0

  constructor(maxPending: number) {
    this.#maxPending = maxPending
  }

  get hasHealthy(): boolean {
    return this.#healthy.length > 0
  }

  route(copies: readonly Endpoint[]): void {
    for (const [port, backend] of this.#byPort)
      if (backend.open.size === 0 && !this.#healthy.includes(backend)) this.#byPort.delete(port)
    this.#healthy = copies.map(endpoint => {
      const known = this.#byPort.get(endpoint.port)
      const backend = known?.endpoint.host === endpoint.host ? known : new Backend(endpoint)
      this.#byPort.set(endpoint.port, backend)
      return backend
    })
  }

  async drain(port: number): Promise<void> {
    const backend = this.#byPort.get(port)
    this.#byPort.delete(port)
    await backend?.drain()
  }

  /**
   * Returns the copy with the fewest pending requests, unless all are full. Equal copies take turns. Open streams do not count,
   * or a new copy would get all requests until it had as many WebSockets as the others.
   */
  pick(except: readonly Backend[]): Backend | undefined {
    const { length } = this.#healthy
    let best: Backend | undefined
    this.#turn++
    for (let index = 0; index < length; index++) {
      const backend = this.#healthy[(this.#turn + index) % length]!
      if (backend.pending.size < (best?.pending.size ?? this.#maxPending) && !except.includes(backend))
        best = backend
    }
    return best
  }
}
