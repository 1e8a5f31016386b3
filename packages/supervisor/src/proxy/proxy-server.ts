// The proxy of one port. The server of `node:http` faces the clients, with its timeouts and limits. Each request becomes a
// `ForwardedRequest`, which picks a replica from `Backends` and takes a connection from that replica's `ConnectionPool`.
// llhttp parses the responses. The client of `node:http` would cost more CPU time than all the rest together.

import { createServer, ServerResponse, type IncomingMessage, type Server } from 'node:http'
import type { Socket } from 'node:net'
import { waitLimitsOf } from '../machines/outcomes.ts'
import type { CountingRules, StablePortOptions } from './stable-port.ts'
import { acceptFirst } from './accept-first.ts'
import { Backends } from './backends.ts'
import { ConnectedCheck } from './connected-check.ts'
import { ForwardedRequest, type ProxyContext } from './forwarded-request.ts'
import { encodeHead, hasBody, sortHeaders } from './headers.ts'
import type { BackendEvent } from './messages.ts'

const SERVER_OPTIONS = {
  // Newer versions of Node.js ask this. Older versions need `declineUpgrade`.
  shouldUpgradeCallback: isWebSocket,
  maxHeaderSize: 16 * 1024,
  headersTimeout: 30_000,
  requestTimeout: 300_000,
  connectionsCheckingInterval: 5_000,
  insecureHTTPParser: false,
} as const
const MAX_PIPELINED_REQUESTS = 32

export interface Proxy {
  readonly server: Server
  readonly backends: Backends
  readonly check: ConnectedCheck
  /** Requests read this object, so a change takes effect at once. */
  readonly rules: CountingRules
  /** Runs `work` after the requests that have arrived have chosen their replicas. */
  readonly schedule: (work: () => void) => void
}

/** Returns a server that does not listen yet. */
export function createProxy(
  options: Omit<StablePortOptions, 'host' | 'port'>,
  onFailure: ProxyContext['onFailure'],
  onEvent: (event: BackendEvent) => void,
): Proxy {
  // The idle timeout exceeds the 60 s for which load balancers commonly reuse a connection.
  const { maxPendingRequests = 256, maxConnections = 10_000, idleTimeoutMs = 75_000 } = options
  const context = {
    backends: new Backends({ maxPending: maxPendingRequests, onEvent, now: () => performance.now() }),
    trustProxy: options.trustProxy === true,
    idleTimeoutMs,
    rules: { uncountedPaths: options.uncountedPaths ?? [], waitLimits: waitLimitsOf() },
    onFailure,
  }
  const check = new ConnectedCheck(options.connectedPath || undefined, context.backends)
  const server = createServer({ ...SERVER_OPTIONS, keepAliveTimeout: idleTimeoutMs }, (request, response) => {
    if (check.matches(request)) return check.answer(response)
    const forwarded = new ForwardedRequest(context, request, response)
    if (response.socket === null) awaitTurn(request.socket, response, () => forwarded.start())
    else schedule(() => forwarded.start())
  })
  const schedule = acceptFirst(server)
  server.maxConnections = maxConnections
  // `maxHeaderSize` is the bound. A limit on their number would silently hide later headers, such as the body's length.
  server.maxHeadersCount = 0
  server.timeout = idleTimeoutMs
  server.on('drop', () => onFailure('there are too many connections'))
  server.on('upgrade', (request: IncomingMessage, _socket, head) => {
    const { socket } = request
    socket.on('error', () => {}).setTimeout(idleTimeoutMs)
    const response = responseOn(request)
    if (response === undefined) return
    socket.unshift(head)
    if (!isWebSocket(request)) {
      response.detachSocket(socket)
      return declineUpgrade(server, request)
    }
    for (const event of ['drain', 'timeout']) socket.on(event, () => response.emit(event))
    new ForwardedRequest(context, request, response, true).start()
  })
  return { server, backends: context.backends, check, rules: context.rules, schedule }
}

function isWebSocket(request: IncomingMessage): boolean {
  return request.headers.upgrade?.toLowerCase() === 'websocket' && !hasBody(request)
}

const pipelined = new WeakMap<Socket, number>()

/** A pipelined request waits for the earlier responses. Until then, Node.js would not report that its client has gone. */
function awaitTurn(socket: Socket, response: ServerResponse, start: () => void): void {
  const waiting = (pipelined.get(socket) ?? 0) + 1
  pipelined.set(socket, waiting)
  if (waiting > MAX_PIPELINED_REQUESTS) socket.destroy()
  response.once('socket', () => {
    pipelined.set(socket, pipelined.get(socket)! - 1)
    // Node.js is still assigning the socket, and would finish an immediate response twice.
    process.nextTick(start)
  })
}

/** Node.js gives an upgrade no response, but a replica may refuse the upgrade with one. */
function responseOn(request: IncomingMessage): ServerResponse | undefined {
  const { socket } = request
  const response = new ServerResponse(request)
  try {
    response.assignSocket(socket)
  } catch {
    // The client has not waited for its previous response.
    socket.destroy()
    return undefined
  }
  response.shouldKeepAlive = false
  return response.on('finish', () => socket.destroySoon())
}

/**
 * Parses the request again without its upgrade. Java's client offers h2c with ordinary requests, and such a tunnel would bypass
 * the rules for headers.
 */
function declineUpgrade(server: Server, request: IncomingMessage): void {
  const { socket, method, url, httpVersion, headers } = request
  const kept = [...sortHeaders(request.rawHeaders).endToEnd, 'Connection', 'close']
  for (const name of ['transfer-encoding', 'expect'] as const)
    if (headers[name] !== undefined) kept.push(name, headers[name])
  socket.unshift(Buffer.from(encodeHead(`${method} ${url} HTTP/${httpVersion}`, kept), 'latin1'))
  server.emit('connection', socket)
}
