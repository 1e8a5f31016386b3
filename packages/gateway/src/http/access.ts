import { timingSafeEqual } from 'node:crypto'
import { isIP } from 'node:net'
import { isLoopback } from '@conclave/core'
import { HttpError } from './problem.ts'

/** What a client may do. */
export type Permission = 'read' | 'write'

/** The secrets of the gateway. Without tokens, everybody who reaches the gateway may do everything. */
export interface Tokens {
  readonly read?: string | undefined
  readonly write?: string | undefined
}

/** The cookie that a browser gets after it has opened the address with the token. */
export const TOKEN_COOKIE = 'conclave_token'

/** The part of a request that the access check reads. The names of headers are in lower case. */
export interface RequestOrigin {
  readonly headers: Readonly<Record<string, string | undefined>>
}

/**
 * Refuses requests from other web sites, and requests without a valid token. Returns what the client may do. Throws `HttpError`.
 *
 * A page of another site can send requests to a gateway on this machine. It can even use its own host name, if that name
 * resolves to the loopback address (DNS rebinding).
 */
export function checkAccess(tokens: Tokens, request: RequestOrigin, needed: Permission): Permission {
  const { headers } = request
  const isProtected = tokens.read !== undefined || tokens.write !== undefined
  const host = nameOf(headers['host'])
  // A name such as `127.example.org` can resolve to any address.
  const isLocal = host === 'localhost' || (isIP(host) !== 0 && isLoopback(host))
  if (!isProtected && !isLocal) {
    throw new HttpError(
      403,
      `this gateway has no token, so it answers only to localhost, and not to '${host}'`,
    )
  }
  const { origin } = headers
  const isForeign = headers['sec-fetch-site'] === 'cross-site' || headers['sec-fetch-site'] === 'same-site'
  if (isForeign || (origin !== undefined && hostOf(origin) !== headers['host'])) {
    throw new HttpError(403, 'other web sites may not use this gateway')
  }
  return isProtected ? checkToken(tokens, headers, needed) : 'write'
}

function checkToken(tokens: Tokens, headers: RequestOrigin['headers'], needed: Permission): Permission {
  const given = tokenOf(headers)
  if (given === undefined)
    throw new HttpError(
      401,
      "this gateway needs a token: open the address that its program has printed, or send the header 'Authorization: Bearer <token>'",
    )
  if (isEqual(given, tokens.write)) return 'write'
  if (!isEqual(given, tokens.read)) throw new HttpError(401, 'this token is wrong')
  if (needed === 'write') throw new HttpError(403, 'this token may only read')
  return 'read'
}

function tokenOf(headers: RequestOrigin['headers']): string | undefined {
  const [, bearer] = /^Bearer (.+)$/i.exec(headers['authorization'] ?? '') ?? []
  if (bearer !== undefined) return bearer
  const cookies = (headers['cookie'] ?? '').split(/; */)
  return cookies.find(cookie => cookie.startsWith(`${TOKEN_COOKIE}=`))?.slice(TOKEN_COOKIE.length + 1)
}

/** Compares tokens of the same length in constant time. */
export function isEqual(given: string, expected: string | undefined): boolean {
  if (expected === undefined) return false
  const [a, b] = [Buffer.from(given), Buffer.from(expected)]
  return a.length === b.length && timingSafeEqual(a, b)
}

/** The host of a header without its port, and without the brackets of IPv6. */
function nameOf(host: string | undefined): string {
  return (host ?? '').replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')
}

function hostOf(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined
}
