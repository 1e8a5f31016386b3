import type { Endpoint } from '@conclave/core'
import { ReplicaConnection, type ConnectionUser } from './replica-connection.ts'

/** The proxy must close an idle connection before the replica does, or a request could cross the close. Gunicorn waits only 2 s. */
const KEEP_ALIVE_TIMEOUT_MS = 1_000

/** Whether the `Keep-Alive` header of a response leaves the connection open for longer than the pool does. */
export function allowsReuse(keepAlive: string | undefined): boolean {
  const seconds = keepAlive === undefined ? undefined : /timeout=(\d+)/.exec(keepAlive)?.[1]
  return seconds === undefined || 1_000 * Number(seconds) > KEEP_ALIVE_TIMEOUT_MS
}

/** The idle connections to one replica. */
export class ConnectionPool {
  readonly #endpoint: Endpoint
  readonly #now: () => number
  /** Oldest first. Requests take the newest, so that the surplus of a burst expires. */
  readonly #idle: ReplicaConnection[] = []
  #evictionTimer: NodeJS.Timeout | undefined
  #isClosed = false

  constructor(endpoint: Endpoint, now: () => number) {
    this.#endpoint = endpoint
    this.#now = now
  }

  /** Returns an idle connection, or else a new connection. */
  acquire(user: ConnectionUser): ReplicaConnection {
    let connection = this.#idle.pop()
    while (connection?.isBroken === true) connection = this.#idle.pop()
    connection ??= new ReplicaConnection(this.#endpoint)
    connection.user = user
    return connection
  }

  /** Takes back a connection whose request and response are both complete. */
  release(connection: ReplicaConnection): void {
    if (this.#isClosed || connection.isBroken) return connection.destroy()
    connection.user = undefined
    connection.idleSinceMs = this.#now()
    if (connection.socket.isPaused()) connection.socket.resume()
    this.#idle.push(connection)
    this.#evictionTimer ??= setTimeout(() => this.#evict(), KEEP_ALIVE_TIMEOUT_MS).unref()
  }

  /** Closes the idle connections, and each busy connection at its release. */
  close(): void {
    this.#isClosed = true
    clearTimeout(this.#evictionTimer)
    for (const connection of this.#idle.splice(0)) connection.destroy()
  }

  #evict(): void {
    const idle = this.#idle
    const now = this.#now()
    const remainingMs = (): number => idle[0]!.idleSinceMs! + KEEP_ALIVE_TIMEOUT_MS - now
    while (idle.length > 0 && remainingMs() <= 0) idle.shift()!.destroy()
    this.#evictionTimer = idle.length > 0 ? setTimeout(() => this.#evict(), remainingMs()).unref() : undefined
  }
}
