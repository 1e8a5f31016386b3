import type { Server } from 'node:http'
import { Server as TcpServer, type ListenOptions, type Socket } from 'node:net'
import { GracefulStop } from './graceful-stop.ts'

const BIND_RETRY_DELAY_MS = 500
/** A flood of connections may never leave the backlog empty. */
const BACKLOG_TIMEOUT_MS = 400

export interface ListenerOptions {
  readonly address: ListenOptions
  /** The listener tries again by itself. */
  readonly onBindFailure: (error: NodeJS.ErrnoException) => void
  readonly onAcceptFailure: (error: Error) => void
  readonly idleGraceMs?: number | undefined
}

/** Opens and closes the listening socket of a server, in any order and any number of times. */
export class Listener {
  readonly #server: Server
  readonly #options: ListenerOptions
  readonly #gracefulStop: GracefulStop
  readonly #connections = new Set<Socket>()
  #state: 'closed' | 'binding' | 'open' | 'emptyingBacklog' | 'endingConnections' = 'closed'
  #shouldListen = false
  #isClosed = false
  #hasAccepted = false
  #retry: NodeJS.Timeout | undefined
  readonly #stopWaiters: (() => void)[] = []

  constructor(server: Server, options: ListenerOptions) {
    this.#server = server
    this.#options = options
    this.#gracefulStop = new GracefulStop(server, options.idleGraceMs)
    server.on('connection', (socket: Socket) => {
      this.#hasAccepted = true
      this.#connections.add(socket.on('close', () => this.#connections.delete(socket)))
      if (this.#isClosed) socket.destroy()
    })
    server.on('listening', () => {
      this.#state = 'open'
      if (!this.#shouldListen) this.#emptyBacklog()
    })
    server.on('error', error => {
      if (this.#state === 'binding') this.#onBindFailure(error)
      else options.onAcceptFailure(error)
    })
  }

  open(): void {
    this.#shouldListen = true
    this.#resolveStops()
    if (this.#state !== 'closed' && this.#state !== 'endingConnections') return
    clearTimeout(this.#retry)
    this.#gracefulStop.cancel()
    this.#state = 'binding'
    try {
      this.#server.listen(this.#options.address)
    } catch (error) {
      this.#onBindFailure(error as Error)
    }
  }

  /** Resolves when no connection can bring another request, or at the next `open`. */
  stop(): Promise<void> {
    this.#shouldListen = false
    clearTimeout(this.#retry)
    const stopped = new Promise<void>(resolve => this.#stopWaiters.push(resolve))
    if (this.#state === 'open') this.#emptyBacklog()
    else if (this.#state === 'closed') this.#endConnections()
    return stopped
  }

  /** Cuts all connections, and frees the address for good. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const socket of this.#connections) socket.destroy()
    await this.stop()
    // This also stops the timer that checks the server's connections.
    this.#server.close()
  }

  #onBindFailure(error: Error): void {
    this.#state = 'closed'
    if (!this.#shouldListen) return this.#endConnections()
    this.#retry = setTimeout(() => this.open(), BIND_RETRY_DELAY_MS)
    this.#options.onBindFailure(error)
  }

  /**
   * Closes the socket directly after a turn of the event loop that has accepted nothing. The kernel resets the connections
   * in the backlog of a closing socket, and their clients have already sent their requests.
   */
  #emptyBacklog(): void {
    this.#state = 'emptyingBacklog'
    const deadline = performance.now() + BACKLOG_TIMEOUT_MS
    const onTurn = (): void => {
      if (this.#shouldListen) this.#state = 'open'
      else if (this.#hasAccepted && performance.now() < deadline) {
        this.#hasAccepted = false
        setImmediate(onTurn)
      } else {
        // The HTTP server's own `close` would destroy idle connections, and responses that are not flushed.
        TcpServer.prototype.close.call(this.#server)
        this.#endConnections()
      }
    }
    // The current turn has polled already, so it proves nothing.
    this.#hasAccepted = true
    setImmediate(onTurn)
  }

  #endConnections(): void {
    this.#state = 'endingConnections'
    this.#gracefulStop.begin(() => {
      this.#state = 'closed'
      this.#resolveStops()
    })
  }

  #resolveStops(): void {
    for (const resolve of this.#stopWaiters.splice(0)) resolve()
  }
}
