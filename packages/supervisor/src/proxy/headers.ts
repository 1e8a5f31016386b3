// Headers are flat lists of names and values, like `rawHeaders`. That keeps their case, order and repetitions. Each
// character stands for one byte, so all writes use Latin-1.

import type { IncomingMessage } from 'node:http'

/** These describe one connection (RFC 9110, section 7.6.1). The proxy answers `Expect` itself, and forwards no trailers. */
const HOP_BY_HOP = new Set([
  'connection',
  'keep-alive',
  'proxy-connection',
  'te',
  'trailer',
  'transfer-encoding',
  'upgrade',
  'expect',
])
/** CGI and WSGI servers read `_` as `-`. */
const FORWARDING = /^(?:x[-_]forwarded[-_]|forwarded$|x[-_]real[-_]ip$)/
/** Some servers demand a length with these methods, even without a body. */
const METHODS_WITH_BODY = new Set(['POST', 'PUT', 'PATCH'])
const NON_ASCII = /[\x80-\xff]/

/** The headers of one message, split into those for the next hop and what the others say. */
export interface SortedHeaders {
  readonly endToEnd: string[]
  /** The transfer codings that still apply after the parser has removed `chunked`. */
  readonly codings: readonly string[]
  readonly keepAlive: string | undefined
  readonly hasLength: boolean
}

export function isChunked({ headers }: IncomingMessage): boolean {
  const value = headers['transfer-encoding']
  // The parser ignores an empty value.
  return value !== undefined && value !== ''
}

export function hasBody(request: IncomingMessage): boolean {
  return isChunked(request) || Number(request.headers['content-length']) > 0
}

/** `omit` gets names in lower case. */
export function sortHeaders(raw: readonly string[], omit?: (name: string) => boolean): SortedHeaders {
  let endToEnd: string[] = []
  const listed: string[] = []
  const codings: string[] = []
  let keepAlive: string | undefined
  let hasLength = false
  for (let index = 0; index < raw.length; index += 2) {
    const name = raw[index]!.toLowerCase()
    const value = raw[index + 1]!
    if (name === 'content-length') hasLength = true
    if (!HOP_BY_HOP.has(name)) {
      if (omit?.(name) !== true) endToEnd.push(raw[index]!, value)
    } else if (name === 'keep-alive') keepAlive = value
    else if (name === 'connection' && value !== 'keep-alive')
      // Without its length, a body would pass for the next request.
      listed.push(...tokensOf(value).filter(token => token !== 'content-length' && token !== 'host'))
    else if (name === 'transfer-encoding' && value !== 'chunked')
      codings.push(...tokensOf(value).filter(token => token !== 'chunked' && token !== 'identity'))
  }
  if (listed.length > 0) {
    const names = new Set(listed)
    endToEnd = endToEnd.filter((_, index, all) => !names.has(all[index - (index % 2)]!.toLowerCase()))
  }
  return { endToEnd, codings, keepAlive, hasLength }
}

function tokensOf(value: string): string[] {
  return value.toLowerCase().match(/[^\s,]+/g) ?? []
}

/** Returns the value of the first header with this name, which must be in lower case. */
export function findHeader(headers: readonly string[], name: string): string | undefined {
  return headers[indexOfHeader(headers, name) + 1]
}

/** Returns the length of the list if the header is missing. */
function indexOfHeader(headers: readonly string[], name: string, from = 0): number {
  let index = from
  for (; index < headers.length; index += 2)
    if (headers[index]!.length === name.length && headers[index]!.toLowerCase() === name) break
  return index
}

/** Returns the headers for `writeHead`. */
export function headersForClient({ endToEnd: headers, codings, hasLength }: SortedHeaders): string[] {
  if (codings.length > 0 && !hasLength) headers.push('Transfer-Encoding', [...codings, 'chunked'].join(', '))
  if (!hasLength) return headers
  // `writeHead` corrupts or rejects a non-ASCII `Content-Disposition` that follows the length, so the length moves last.
  const lengthAt = indexOfHeader(headers, 'content-length')
  const hasLaterDisposition = indexOfHeader(headers, 'content-disposition', lengthAt) < headers.length
  if (hasLaterDisposition && headers.some(text => NON_ASCII.test(text)))
    headers.push(...headers.splice(lengthAt, 2))
  return headers
}

const isForwarding = (name: string): boolean => FORWARDING.test(name)
const isForwardedFor = (name: string): boolean => name === 'x-forwarded-for'

/** Returns the request line and the headers that the replica gets. */
export function headForReplica(request: IncomingMessage, trustProxy: boolean, isWebSocket: boolean): string {
  const { headers, method, socket, url } = request
  const sorted = sortHeaders(request.rawHeaders, trustProxy ? isForwardedFor : isForwarding)
  const kept = sorted.endToEnd
  const trusted = trustProxy ? headers : {}
  const client = socket.remoteAddress?.replace(/^::ffff:/, '') ?? 'unknown'
  const earlier = trusted['x-forwarded-for']
  kept.push('X-Forwarded-For', earlier === undefined ? client : `${String(earlier)}, ${client}`)
  if (trusted['x-forwarded-proto'] === undefined) kept.push('X-Forwarded-Proto', 'http')
  // HTTP/1.0 needs no host, but the replica gets HTTP/1.1.
  if (headers.host === undefined) kept.push('Host', 'localhost')
  else if (trusted['x-forwarded-host'] === undefined) kept.push('X-Forwarded-Host', headers.host)
  if (isChunked(request)) kept.push('Transfer-Encoding', [...sorted.codings, 'chunked'].join(', '))
  else if (!sorted.hasLength && METHODS_WITH_BODY.has(method!)) kept.push('Content-Length', '0')
  if (isWebSocket) kept.push('Connection', 'Upgrade', 'Upgrade', 'websocket')
  else kept.push('Connection', 'keep-alive')
  return encodeHead(`${method} ${url} HTTP/1.1`, kept)
}

/** Serializes headers that an HTTP parser has accepted. */
export function encodeHead(firstLine: string, headers: readonly string[]): string {
  let head = `${firstLine}\r\n`
  for (let index = 0; index < headers.length; index += 2)
    head += `${headers[index]}: ${headers[index + 1]}\r\n`
  return `${head}\r\n`
}
