// `server.close` waits for connections that never finish: WebSockets, event streams, and the long polls with which Socket.IO
// replaces a WebSocket. Their clients reconnect, so a shutdown can end them. Diagnostics channels reveal them on every server of
// this thread, also before the program registers that server.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { Clock } from '@conclave/core'

const SOCKET_CHANNEL = 'net.server.socket'
const REQUEST_CHANNEL = 'http.server.request.start'

/** How long a client has to read its last messages and hang up. */
const HANG_UP_TIMEOUT_MS = 500

const SOCKET_IO_POLL = /^(?=.*[?&]EIO=\d)(?=.*[?&]transport=polling)/

interface Connection {
  readonly server: Server
  readonly socket: Socket
  readonly response?: ServerResponse
}

const open = new Set<Connection>()
let followers = 0

/** The returned function ends this. */
export function followEndlessConnections(): () => void {
  if (followers++ === 0) {
    subscribe(SOCKET_CHANNEL, onSocket)
    subscribe(REQUEST_CHANNEL, onRequest)
  }
  return () => {
    if (--followers > 0) return
    unsubscribe(SOCKET_CHANNEL, onSocket)
    unsubscribe(REQUEST_CHANNEL, onRequest)
  }
}

export function serversWithEndlessConnections(): Server[] {
  return [...open].map(({ server }) => server)
}

export function endEndlessConnections(clock: Clock, isDue: (server: Server) => boolean): void {
  for (const connection of open) {
    const { server, socket, response } = connection
    if (!isDue(server)) continue
    open.delete(connection)
    // The program may write once more before it sees `close`.
    if (response?.headersSent === true) response.on('error', () => {}).end()
    socket.on('error', () => {}).end()
    clock.setTimer(HANG_UP_TIMEOUT_MS, () => socket.destroy(), { unref: true })
  }
}

/** Listens for upgrades only beside the program. Without any listener, Node.js handles an upgrade as a plain request. */
function onSocket(message: unknown): void {
  const { server } = (message as { socket: { server?: Server } }).socket
  if (server === undefined) return
  if (server.listenerCount('upgrade', onUpgrade) === 0) {
    if (server.listenerCount('upgrade') > 0) server.prependListener('upgrade', onUpgrade)
  } else if (server.listenerCount('upgrade') === 1) server.off('upgrade', onUpgrade)
}

function onUpgrade(this: Server, { headers }: IncomingMessage, socket: Socket): void {
  if (this.listenerCount('upgrade') === 1) socket.destroy()
  else if (headers.upgrade?.toLowerCase() === 'websocket') keepUntilClosed({ server: this, socket })
}

function onRequest(message: unknown): void {
  const { request, response, server, socket } = message as Required<Connection> & { request: IncomingMessage }
  if (request.method !== 'GET') return
  if (request.headers.accept === 'text/event-stream' || SOCKET_IO_POLL.test(request.url ?? ''))
    keepUntilClosed({ server, socket, response })
}

function keepUntilClosed(connection: Connection): void {
  open.add(connection)
  const owner = connection.response ?? connection.socket
  owner.once('close', () => open.delete(connection))
}
