// People and monitors use these pages over real HTTP, which no simulation contains.
// oxlint-disable-next-line eslint/no-restricted-imports -- as just said
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { pipeline } from 'node:stream/promises'
import {
  codeOf,
  listenWith,
  unknownOptionError,
  type Endpoint,
  type Listener,
  type Logger,
  Turns,
} from '@conclave/core'
import { isFromWebPage, type BrowserHeaders } from './browser-guard.ts'
import { jsonParts } from './json-parts.ts'
import { inSlices } from './text-slices.ts'

export interface PageRequest {
  readonly method: 'GET' | 'HEAD' | 'POST'
  readonly path: string
  readonly query: URLSearchParams
  readonly headers: BrowserHeaders & { readonly authorization?: string | undefined }
  /** The client's IP address. */
  readonly address: string
  readonly body: AsyncIterable<Uint8Array>
}

export interface Page {
  /** Default: 200. */
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
  readonly type: string
  readonly body: AsyncIterable<Uint8Array | string>
  /** Called when the body was sent or sending has failed. */
  readonly close?: () => Promise<void>
}

/** Returns the page for a request, or `undefined` if there is none. */
export type Route = (request: PageRequest) => Promise<Page> | undefined

/** Limits for clients. Durations are in milliseconds. */
export interface PageLimits {
  /** The maximum time from the connection to the end of the headers. */
  readonly headersMs: number
  /** The maximum time without a byte sent or received, while the server waits for the client. */
  readonly idleMs: number
  /** The maximum number of connections without a request. Beyond this limit, the oldest is closed. */
  readonly maxSilent: number
}

const DEFAULT_LIMITS: PageLimits = { headersMs: 10_000, idleMs: 30_000, maxSilent: 100 }
const MAX_HEADER_BYTES = 8 << 10

/**
 * Prevent other sites from embedding an answer, browsers from guessing its type, and caches from storing it.
 */
const HEADERS = {
  connection: 'close',
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
}

const JSON_TYPE = 'application/json'
const BAD_REQUEST = 400
const FORBIDDEN = 403
const NOT_FOUND = 404
const NOT_ALLOWED = 405

/** Returns a page with a value as JSON. */
export function jsonPage(
  value: object,
  rest: Pick<Page, 'status' | 'headers'> = {},
  turns = new Turns(),
): Page {
  return { ...rest, type: JSON_TYPE, body: inSlices(() => jsonParts(value), turns) }
}

/** Refuses the method of a request. `allowed` lists the right ones. */
export function notAllowed(allowed: string): Page {
  const error = `the method must be ${allowed}`
  return jsonPage({ error }, { status: NOT_ALLOWED, headers: { allow: allowed } })
}

/** Refuses a request with a wrong option. */
export function badRequest(error: string): Page {
  return jsonPage({ error }, { status: BAD_REQUEST })
}

/** Returns `undefined` if the page knows all options of the query. */
export function refuseUnknownOptions(
  page: string,
  query: URLSearchParams,
  known: readonly string[] = [],
): Page | undefined {
  const unknown = [...query.keys()].find(name => !known.includes(name))
  return unknown === undefined ? undefined : badRequest(unknownOptionError(page, unknown, known).message)
}

/** Serves the pages that `route` returns. Each connection serves one request. */
export async function servePages(
  endpoint: Endpoint,
  { logger, limits = DEFAULT_LIMITS }: { readonly logger: Logger; readonly limits?: PageLimits },
  route: Route,
): Promise<Listener> {
  const { headersMs, idleMs, maxSilent } = limits
  const server = createServer({
    headersTimeout: headersMs,
    // `idleMs` limits the body instead, because uploading a snapshot may take long.
    requestTimeout: 0,
    connectionsCheckingInterval: headersMs / 4,
    maxHeaderSize: MAX_HEADER_BYTES,
  })
  server.maxRequestsPerSocket = 1
  const silent = new Set<IncomingMessage['socket']>()
  server.on('connection', socket => {
    silent.add(socket)
    socket.once('close', () => silent.delete(socket))
    if (silent.size > maxSilent) [...silent][0]!.destroy()
  })
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    silent.delete(request.socket)
    answer(request, response, { route, idleMs }).catch((error: unknown) => {
      logger.log('error', 'an admin page failed', { path: pathOf(request), error })
      response.destroy()
    })
  }
  server.on('request', serve)
  // `bodyOf` sends `100 Continue`.
  server.on('checkContinue', serve)
  const listener = await listenWith(server, endpoint)
  return {
    endpoint: listener.endpoint,
    close() {
      const closed = listener.close()
      server.closeAllConnections()
      return closed
    },
  }
}

function pathOf({ url = '/' }: IncomingMessage): string {
  return url.split('?', 1)[0]!
}

async function answer(
  request: IncomingMessage,
  response: ServerResponse,
  { route, idleMs }: { readonly route: Route; readonly idleMs: number },
): Promise<void> {
  const page = await pageFor(request, route, bodyOf(request, response, idleMs))
  const { status = 200, type, body } = page
  response.writeHead(status, { ...HEADERS, ...page.headers, 'content-type': type })
  request.socket.setTimeout(idleMs)
  try {
    if (request.method === 'HEAD') response.end()
    else await pipeline(body, response)
  } catch (error) {
    // Clients may disconnect, or stop reading, at any time.
    if (codeOf(error) !== 'ERR_STREAM_PREMATURE_CLOSE') throw error
  } finally {
    await page.close?.()
  }
}

async function pageFor(
  request: IncomingMessage,
  route: Route,
  body: AsyncIterable<Uint8Array>,
): Promise<Page> {
  const { method, headers, socket, url = '/' } = request
  if (method !== 'GET' && method !== 'HEAD' && method !== 'POST') return notAllowed('GET, HEAD, POST')
  if (isFromWebPage(method, headers)) {
    return jsonPage({ error: 'web pages of other sites have no access' }, { status: FORBIDDEN })
  }
  const path = pathOf(request)
  const query = new URLSearchParams(url.slice(path.length))
  const address = (socket.remoteAddress ?? '').replace(/^::ffff:/, '')
  const page = await route({ method, path, query, headers, address, body })
  return page ?? jsonPage({ error: 'there is no such page' }, { status: NOT_FOUND })
}

/**
 * Reads the body of a request. Fails if the client pauses for too long. A client that sent `Expect` waits for
 * `100 Continue` first.
 */
async function* bodyOf(
  request: IncomingMessage,
  response: ServerResponse,
  idleMs: number,
): AsyncGenerator<Uint8Array> {
  if (request.headers.expect !== undefined) response.writeContinue()
  request.socket.setTimeout(idleMs)
  yield* request as AsyncIterable<Uint8Array>
  request.socket.setTimeout(0)
}
