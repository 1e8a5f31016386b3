// One request and its response on `node:http`.

import type { ClientRequest, IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock, Timer } from '@conclave/core'
import { ENCODING_HEADERS } from '../decoded-headers.ts'
import type { Flight } from '../fetch-transport.ts'
import type { ConnectionPool } from './connection-pool.ts'
import { decodedBodyOf } from './content-coding.ts'
import type { Hop } from './redirects.ts'
import { ResponseBody } from './response-body.ts'

/** The limit of `fetch`. It includes the name lookup and the TLS handshake. */
export const CONNECT_TIMEOUT_MS = 10_000

const NULL_BODY_STATUSES = new Set([204, 205, 304])
const METHODS_WITH_LENGTH = new Set(['POST', 'PUT', 'PATCH'])

export interface Head {
  readonly status: number
  readonly statusText: string
  /** Names and values in turns. */
  readonly rawHeaders: readonly string[]
}

export interface Reply {
  readonly head: Head
  readonly body: ResponseBody
  /** Whether the Fetch standard gives this response no body. */
  readonly isBodiless: boolean
}

/** Resolves when the headers have arrived. Rejects with the network's error, or with the reason of the cancellation. */
export function exchange(pool: ConnectionPool, clock: Clock, hop: Hop, flight: Flight): Promise<Reply> {
  const { wire, cancellation } = flight
  return new Promise((resolve, reject) => {
    cancellation.throwIfAborted()
    const request = open(pool, hop)
    let connecting: Timer | undefined
    let isSettled = false
    const fail = (error: unknown): void => {
      if (isSettled) return
      isSettled = true
      connecting?.cancel()
      request.destroy()
      reject(error)
    }
    const onReady = (): void => {
      connecting?.cancel()
      wire.onStart()
    }
    wire.onDispatch()
    // Node.js writes the request right after this event, or as soon as the socket has connected.
    request.on('socket', (socket: Socket) => {
      if (isSettled || socket.destroyed) return
      if (!socket.connecting) return onReady()
      connecting = clock.setTimer(CONNECT_TIMEOUT_MS, () => fail(connectTimeout(hop.url)))
      socket.prependOnceListener(hop.url.protocol === 'https:' ? 'secureConnect' : 'connect', onReady)
    })
    request.on('response', message => {
      isSettled = true
      wire.onStatus(message.statusCode!)
      pool.onResponse(message.socket, headerOf(message.rawHeaders, 'keep-alive'))
      try {
        resolve(replyOf(message, hop, clock, flight))
      } catch (error) {
        message.destroy()
        reject(error)
      }
    })
    request.on('error', fail)
    // A protocol upgrade ends the request without a response or an error.
    request.on('close', () => isSettled || fail(new Error('the connection was closed without a response')))
    request.end(hop.request.body)
    cancellation.onAbort(fail)
  })
}

/** `name` must be in lower case. Joins repeated headers, as `Headers` does. */
export function headerOf(rawHeaders: readonly string[], name: string): string | undefined {
  let value: string | undefined
  for (let at = 0; at < rawHeaders.length; at += 2) {
    if (rawHeaders[at]!.length !== name.length || rawHeaders[at]!.toLowerCase() !== name) continue
    value = value === undefined ? rawHeaders[at + 1] : `${value}, ${rawHeaders[at + 1]}`
  }
  return value
}

function open(pool: ConnectionPool, { url, request: { method, headers: given, body } }: Hop): ClientRequest {
  const { hostname, port, protocol } = url
  const isSecure = protocol === 'https:'
  // Servers may choose their response by these headers, which `fetch` sends too. Tracers need an object here.
  const headers: Record<string, string> = {
    host: url.host,
    accept: '*/*',
    'accept-language': '*',
    'sec-fetch-mode': 'cors',
    'user-agent': 'node',
    'accept-encoding': isSecure ? 'br, gzip, deflate' : 'gzip, deflate',
    ...given,
  }
  const length = body === undefined ? 0 : Buffer.byteLength(body)
  if (length > 0 || METHODS_WITH_LENGTH.has(method)) headers['content-length'] = String(length)
  // Some servers send a body in answer to HEAD, which would pass for the next response.
  if (method === 'HEAD') headers['connection'] = 'close'
  const host = hostname.startsWith('[') ? hostname.slice(1, -1) : hostname
  const path = url.pathname + url.search
  const request = pool.request(isSecure ? 'https' : 'http', { host, port, method, path, headers })
  // Node.js would silently drop the headers beyond a count. Their total size is still limited.
  request.maxHeadersCount = 0
  return request
}

function replyOf(message: IncomingMessage, { request }: Hop, clock: Clock, flight: Flight): Reply {
  const { rawHeaders, statusCode: status = 0, statusMessage: statusText = '' } = message
  const isBodiless = request.method === 'HEAD' || NULL_BODY_STATUSES.has(status)
  const codings = isBodiless ? undefined : headerOf(rawHeaders, 'content-encoding')
  const content = codings === undefined ? message : decodedBodyOf(message, codings)
  const body = new ResponseBody(message, content, clock, flight.wire.pauseLimitMs)
  flight.cancellation.onAbort(reason => body.abort(reason))
  const headers = content === message ? rawHeaders : withoutEncoding(rawHeaders)
  return { head: { status, statusText, rawHeaders: headers }, body, isBodiless }
}

function withoutEncoding(rawHeaders: readonly string[]): string[] {
  return rawHeaders.filter((_, at) => !ENCODING_HEADERS.includes(rawHeaders[at - (at % 2)]!.toLowerCase()))
}

function connectTimeout({ host }: URL): Error {
  const error = new Error(`connecting to ${host} took longer than ${CONNECT_TIMEOUT_MS} ms`)
  return Object.assign(error, { code: 'ETIMEDOUT', syscall: 'connect' })
}
