// Headers are flat lists of names and values, like `rawHeaders`. That keeps their case, order and repetitions.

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

export const WEBSOCKET_UPGRADE = ['Connection', 'Upgrade', 'Upgrade', 'websocket'] as const

export function hasBody({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] !== undefined || Number(headers['content-length']) > 0
}

/** Returns the headers for the next hop. `omit` gets names in lower case. */
export function endToEndHeaders(
  { rawHeaders, headers }: IncomingMessage,
  omit?: (name: string) => boolean,
): string[] {
  const { connection = 'keep-alive' } = headers
  const listed =
    connection === 'keep-alive'
      ? undefined
      : connection
          .toLowerCase()
          .split(',')
          .map(name => name.trim())
  const kept: string[] = []
  for (let index = 0; index < rawHeaders.length; index += 2) {
    const name = rawHeaders[index]!.toLowerCase()
    // Without its length, a body would pass for the next request.
    const isListed = listed?.includes(name) === true && name !== 'content-length' && name !== 'host'
    if (!HOP_BY_HOP.has(name) && !isListed && omit?.(name) !== true)
      kept.push(rawHeaders[index]!, rawHeaders[index + 1]!)
  }
  return kept
}

export function headersForReplica(request: IncomingMessage, trustProxy: boolean): string[] {
  const { headers, method, socket } = request
  const kept = endToEndHeaders(request, name =>
    trustProxy ? name === 'x-forwarded-for' : FORWARDING.test(name),
  )
  const trusted = trustProxy ? headers : {}
  const client = socket.remoteAddress?.replace(/^::ffff:/, '') ?? 'unknown'
  const earlier = trusted['x-forwarded-for']
  kept.push('X-Forwarded-For', earlier === undefined ? client : `${String(earlier)}, ${client}`)
  if (trusted['x-forwarded-proto'] === undefined) kept.push('X-Forwarded-Proto', 'http')
  // HTTP/1.0 needs no host, but the replica gets HTTP/1.1.
  if (headers.host === undefined) kept.push('Host', 'localhost')
  else if (trusted['x-forwarded-host'] === undefined) kept.push('X-Forwarded-Host', headers.host)
  if (headers['transfer-encoding'] !== undefined) kept.push('Transfer-Encoding', headers['transfer-encoding'])
  // Node.js would send an empty body in chunks, which simple servers cannot read.
  else if (headers['content-length'] === undefined && method !== 'GET' && method !== 'HEAD')
    kept.push('Content-Length', '0')
  return kept
}

/** Serializes headers that the HTTP parser has accepted. */
export function encodeHead(firstLine: string, headers: readonly string[]): Buffer {
  const lines = headers.map((text, index) => (index % 2 === 0 ? `${text}: ` : `${text}\r\n`))
  return Buffer.from(`${firstLine}\r\n${lines.join('')}\r\n`, 'latin1')
}
