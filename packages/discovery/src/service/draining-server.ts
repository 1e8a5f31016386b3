import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import { shutdownOf, type ZooKeeper } from '@conclave/client'
import { UsageError, type Endpoint } from '@conclave/core'
import { Http2Sessions } from '../http2-sessions.ts'
import type { ClosableServer, TaskServer } from '../leave-on-close.ts'
import { openTaskPort } from './task-port.ts'

const adapters = new WeakMap<Server, DrainingServer>()

/** Also ends the connections that `server.close` would wait for without end. */
export class DrainingServer implements TaskServer {
  readonly http2Sessions: Http2Sessions
  readonly #server: Server & ClosableServer
  readonly #sockets = new Set<Socket>()
  readonly #responses = new Set<ServerResponse>()
  readonly #taskSockets = new WeakSet<Socket>()
  #mustClose = false

  /** Several services may share a server. Throws `UsageError`. */
  static of(zk: ZooKeeper, server: Server): DrainingServer {
    if (typeof server?.address !== 'function' || typeof server.prependListener !== 'function')
      throw new UsageError(
        "register needs a Node.js server, such as Fastify's app.server or the result of Express's app.listen",
      )
    const adapter = adapters.get(server) ?? new DrainingServer(zk, server)
    adapters.set(server, adapter)
    shutdownOf(zk).requests.followServer(server)
    return adapter
  }

  private constructor(zk: ZooKeeper, server: Server) {
    const shutdown = shutdownOf(zk)
    this.#server = server
    this.http2Sessions = Http2Sessions.of(server)
    server.on('connection', socket => keepUntilClosed(this.#sockets, socket))
    // On an HTTP/2 server that only handles streams, a listener would switch the compatibility API on.
    if (server.listenerCount('request') === 0) return
    server.prependListener('request', (_request: IncomingMessage, response: ServerResponse) => {
      keepUntilClosed(this.#responses, response)
      if (shutdown.hasBegun('leave')) endKeepAlive(response)
    })
    // An event stream inside `asLeader` would hold up the handover.
    shutdown.add('leave', () => this.#releaseClients())
  }

  get original(): Server {
    return this.#server
  }

  openTaskPort(runningTasks: Promise<void>): Promise<Endpoint | undefined> {
    return openTaskPort(socket => {
      this.#taskSockets.add(socket)
      this.#server.emit('connection', socket)
    }, runningTasks)
  }

  close(callback: () => void): void {
    this.#server.once('close', callback)
    this.#mustClose = true
    this.closeIdleConnections()
  }

  /** The shutdown calls this periodically. */
  closeIdleConnections(): void {
    this.#releaseClients()
    // Node.js takes a connection for idle after `end`, although a slow client may not have its response yet.
    if ([...this.#responses].some(each => each.writableEnded && !each.writableFinished)) return
    // Browsers open connections in advance, and Node.js never takes those for idle.
    if (!this.#server.listening)
      for (const socket of this.#sockets)
        if (socket.bytesRead === 0 && !this.#taskSockets.has(socket)) socket.destroy()
    this.#closePort()
    this.#server.closeIdleConnections?.()
  }

  /** The server's own method leaves out upgraded connections, such as WebSockets. */
  closeAllConnections(): void {
    this.#closePort()
    this.#server.closeAllConnections?.()
    for (const socket of this.#sockets) socket.destroy()
  }

  #closePort(): void {
    if (this.#mustClose) this.#server.close()
    this.#mustClose = false
  }

  #releaseClients(): void {
    for (const response of this.#responses) {
      endKeepAlive(response)
      // The program may write once more before it sees `close`.
      if (isOpenEventStream(response)) response.on('error', () => {}).end()
    }
  }
}

function keepUntilClosed<Item extends Socket | ServerResponse>(items: Set<Item>, item: Item): void {
  items.add(item)
  item.once('close', () => items.delete(item))
}

/** Otherwise the client could send its next request just as the server closes the connection. */
function endKeepAlive(response: ServerResponse): void {
  if (response.req.httpVersionMajor === 1 && !response.headersSent) response.setHeader('connection', 'close')
}

/** A subscriber reconnects to another instance. Events in answer to a POST are a finite result, which must complete. */
function isOpenEventStream(response: ServerResponse): boolean {
  const { method, headers } = response.req
  if (method !== 'GET' || !response.headersSent || response.writableEnded) return false
  // `getHeader` does not see the headers of `writeHead`.
  return /^text\/event-stream\s*(?:;|$)/i.test(String(response.getHeader('content-type') ?? headers.accept))
}
