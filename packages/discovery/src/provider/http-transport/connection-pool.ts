import type { Agent, ClientRequest, RequestOptions } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '@conclave/core'

/** How long a connection may be idle. It also frees the connections to replicas that have left. */
export const IDLE_TIMEOUT_MS = 4_000
/** A connection is retired this long before the server's own timeout, so that no request meets a closing connection. */
const SERVER_TIMEOUT_MARGIN_MS = 2_000

/**
 * The keep-alive connections of one service. It expires idle connections itself: the timers of an `Agent` cost time at each
 * read and write, and fire too late after the event loop was blocked.
 */
export class ConnectionPool {
  readonly #clock: Clock
  readonly #agents: { http?: Agent; https?: Agent } = {}
  /** The idle connections, with the time of their expiry. */
  readonly #idle = new Map<Socket, number>()
  /** The idle timeout of each connection that has had a response. */
  readonly #idleTimeouts = new WeakMap<Socket, number>()
  #nextSweep: { readonly atMs: number; readonly timer: Timer } | undefined
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  request(scheme: 'http' | 'https', options: RequestOptions): ClientRequest {
    if (this.#nextSweep !== undefined && this.#clock.nowMs() >= this.#nextSweep.atMs) this.#sweep()
    const client = clientOf(scheme)
    options.agent = this.#agents[scheme] ??= this.#createAgent(client.Agent)
    return client.request(options)
  }

  /** Call this for each response, with its `Keep-Alive` header. */
  onResponse(socket: Socket, keepAlive: string | undefined): void {
    if (!this.#idleTimeouts.has(socket)) this.#follow(socket)
    const serverTimeoutMs = 1_000 * Number(/timeout=(\d+)/.exec(keepAlive ?? '')?.[1] ?? Infinity)
    this.#idleTimeouts.set(socket, Math.min(IDLE_TIMEOUT_MS, serverTimeoutMs - SERVER_TIMEOUT_MARGIN_MS))
  }

  /** Requests in flight finish, and then close their connections. */
  close(): void {
    this.#isClosed = true
    this.#sweep()
  }

  #createAgent(Base: typeof Agent): Agent {
    const keep = (socket: Socket): boolean => this.#keep(socket)
    const reuse = (socket: Socket): boolean => this.#idle.delete(socket)
    class PoolAgent extends Base {
      override keepSocketAlive(socket: Socket): boolean {
        return keep(socket.unref())
      }
      override reuseSocket(socket: Socket, request: ClientRequest): void {
        super.reuseSocket(socket, request)
        reuse(socket)
      }
    }
    // TCP keep-alive starts after a minute, as with `fetch`.
    return new PoolAgent({ keepAlive: true, keepAliveMsecs: 60_000, noDelay: true })
  }

  /** An agent would still reuse an idle connection between its `end` and `close` events. Unrequested data would pass for the next response. */
  #follow(socket: Socket): void {
    const discardIfIdle = (): void => {
      if (this.#idle.delete(socket)) socket.destroy()
    }
    socket.on('end', discardIfIdle).on('close', discardIfIdle).prependListener('data', discardIfIdle)
  }

  #keep(socket: Socket): boolean {
    const timeoutMs = this.#idleTimeouts.get(socket) ?? 0
    if (this.#isClosed || timeoutMs <= 0) return false
    const expiryMs = this.#clock.nowMs() + timeoutMs
    this.#idle.set(socket, expiryMs)
    this.#sweepAt(expiryMs)
    return true
  }

  #sweepAt(atMs: number): void {
    if (this.#nextSweep !== undefined && this.#nextSweep.atMs <= atMs) return
    this.#nextSweep?.timer.cancel()
    const timer = this.#clock.setTimer(atMs - this.#clock.nowMs(), () => this.#sweep(), { unref: true })
    this.#nextSweep = { atMs, timer }
  }

  #sweep(): void {
    const nowMs = this.#clock.nowMs()
    this.#nextSweep?.timer.cancel()
    this.#nextSweep = undefined
    for (const [socket, expiryMs] of this.#idle) {
      if (this.#isClosed || expiryMs <= nowMs) this.#idle.delete(socket.destroy())
      else this.#sweepAt(expiryMs)
    }
  }
}

type Client = Pick<typeof import('node:http'), 'Agent' | 'request'>

const clients: { http?: Client; https?: Client } = {}

/** Loads the module at its first use. Unlike `import`, this returns the object that tracers instrument. */
export function clientOf(scheme: 'http' | 'https'): Client {
  return (clients[scheme] ??= process.getBuiltinModule(scheme))
}
