import { randomBytes, timingSafeEqual } from 'node:crypto'
import { isIP } from 'node:net'
import { isLoopback } from '../../network.ts'

/** What a client may do. @internal */
export type AccessLevel = 'read' | 'write'

/** The secrets of an HTTP interface. An empty token counts as none. The two must differ, and each needs at least 24 random characters. */
export interface Tokens {
  /** Allows clients to read. */
  readonly read?: string | undefined
  /** Allows clients to read and to change. */
  readonly write?: string | undefined
}

/** Who may use an HTTP interface. It has at least one token. @internal */
export interface TokenPolicy {
  readonly tokens: Tokens
  /** Whether the user has set a token. Otherwise the policy has made one up. */
  readonly hasGivenToken: boolean
  /** Whether the user of this process and root need no token. */
  readonly admitsOwner: boolean
}

/** What the access check reads of a request, and the words for its refusals. @internal */
export interface AccessRequest {
  readonly headers: BrowserHeaders
  readonly token: string | undefined
  /** Whether the connection comes from the user of this process, or from root. */
  readonly isOwner: () => Promise<boolean>
  /** Such as `this gateway`. */
  readonly what: string
  readonly howToSend: string
}

/** @internal */
export interface AccessRefusal {
  readonly status: 401 | 403
  readonly message: string
}

interface BrowserHeaders {
  readonly host?: string | undefined
  readonly origin?: string | undefined
  readonly 'sec-fetch-site'?: string | undefined
}

/** Without a token, the policy gets a random one, and admits the owner by default. @internal */
export function tokenPolicyOf(given: Tokens, admitOwner: boolean | undefined): TokenPolicy {
  // An unset variable in a shell script or a Compose file gives an empty token, which everybody could send.
  const [read, write] = [given.read, given.write].map(token => (token === '' ? undefined : token))
  if (read !== undefined || write !== undefined)
    return { tokens: { read, write }, hasGivenToken: true, admitsOwner: admitOwner ?? false }
  const tokens = { write: randomBytes(24).toString('base64url') }
  return { tokens, hasGivenToken: false, admitsOwner: admitOwner ?? true }
}

/**
 * Refuses requests from other web sites, and requests without a valid token unless they are the owner's. Where the user has
 * set tokens, it refuses a wrong token of the owner, too. Otherwise it returns what the client may do.
 *
 * A page of another site can send requests through the owner's browser. It can even use its own host name, if that name
 * resolves to the loopback address (DNS rebinding).
 *
 * @internal
 */
export async function decideAccess(
  policy: TokenPolicy,
  { headers, token, isOwner, what, howToSend }: AccessRequest,
  needed: AccessLevel,
): Promise<AccessLevel | AccessRefusal> {
  if (isFromOtherSite(headers)) return { status: 403, message: `other web sites may not use ${what}` }
  const level = token === undefined ? undefined : accessLevelOf(token, policy.tokens)
  if (level === 'read' && needed === 'write') return { status: 403, message: 'this token may only read' }
  if (level !== undefined) return level
  const isLocal = isForLocalhost(headers)
  // The end of an SSH tunnel runs as the owner, whoever uses it. So a revoked token must not fall back to the owner's rights.
  const mayBeRevoked = token !== undefined && policy.hasGivenToken
  if (!mayBeRevoked && policy.admitsOwner && isLocal && (await isOwner())) return 'write'
  if (!policy.hasGivenToken && !isLocal) {
    const message = `without a token, ${what} answers only to localhost, and not to '${nameOf(headers.host)}'`
    return { status: 403, message }
  }
  if (token !== undefined) return { status: 401, message: 'this token is wrong' }
  const who = policy.admitsOwner ? ', because it does not recognize you as the user who has started it' : ''
  return { status: 401, message: `${what} needs a token${who}: ${howToSend}` }
}

/** Returns `undefined` for a wrong token. @internal */
export function accessLevelOf(given: string, { read, write }: Tokens): AccessLevel | undefined {
  if (isEqual(given, write)) return 'write'
  return isEqual(given, read) ? 'read' : undefined
}

/** Returns the token of an `Authorization` header that lacks a scheme. An empty `Bearer` and a proxy's login are no tokens. @internal */
export function bareTokenIn(authorization: string = ''): string | undefined {
  return /^(?!(?:Bearer|Basic)$)\S+$/i.test(authorization) ? authorization : undefined
}

/** Whether a browser sends the request for a page of another site. @internal */
export function isFromOtherSite({ host, origin, 'sec-fetch-site': site }: BrowserHeaders): boolean {
  if (site === 'cross-site' || site === 'same-site') return true
  return origin !== undefined && (URL.canParse(origin) ? new URL(origin).host : undefined) !== host
}

/** Whether the client has asked for this machine. A name such as `127.example.org` can resolve to any address. @internal */
export function isForLocalhost({ host }: BrowserHeaders): boolean {
  const name = nameOf(host)
  return name === 'localhost' || (isIP(name) !== 0 && isLoopback(name))
}

/** Compares tokens of the same length in constant time. */
function isEqual(given: string, expected: string | undefined): boolean {
  if (expected === undefined) return false
  const [a, b] = [Buffer.from(given), Buffer.from(expected)]
  return a.length === b.length && timingSafeEqual(a, b)
}

/** The host of a header without its port, and without the brackets of IPv6. */
function nameOf(host: string | undefined): string {
  return (host ?? '').replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1')
}
