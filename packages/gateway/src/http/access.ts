import { randomBytes } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { bareTokenIn, type AccessControl, type Grant, type Tokens } from '@conclave/core'
import { parse as parseCookies } from 'hono/utils/cookie'
import { HttpError } from './problem.ts'

export type { Tokens }

/** Who may use a gateway. */
export interface AccessPolicy {
  readonly control: AccessControl
  /** The name of the cookie with the token. See `cookieFor`. */
  readonly cookie: string
}

/** The part of a request that the access check reads. The names of headers are in lower case. */
export interface RequestOrigin {
  readonly headers: Readonly<Record<string, string | undefined>>
  /** Whether the connection comes from the user of this process, or from root. */
  readonly isOwner: () => Promise<boolean>
  /** Ends when the token is revoked. */
  readonly response?: ServerResponse
}

const COOKIE = 'conclave_token'
const HOW_TO_SEND =
  "open the address that its program has printed, or send the header 'Authorization: Bearer <token>'"

export function policyOf(control: AccessControl): AccessPolicy {
  // A random token ends with its gateway, and its cookie must not count as a wrong token for the next one.
  const cookie = control.policy.hasGivenToken ? COOKIE : `${COOKIE}_${randomBytes(4).toString('hex')}`
  return { control, cookie }
}

/** The cookie that a browser gets after it has opened the address with the token. Cookies ignore ports, so the name has the port. */
export function cookieFor(cookie: string, host: string | undefined): string {
  const [, port] = /:(\d+)$/.exec(host ?? '') ?? []
  return port === undefined ? cookie : `${cookie}_${port}`
}

/** Returns who the client is. Throws `HttpError`. */
export async function identify(
  { control, cookie }: AccessPolicy,
  { headers, isOwner, response }: RequestOrigin,
): Promise<Grant> {
  const token = tokenOf(headers, cookie)
  const request = { headers, token, isOwner, what: 'this gateway', howToSend: HOW_TO_SEND }
  const found = await control.identify(request, response)
  if ('status' in found) throw new HttpError(found.status, found.message)
  return found
}

function tokenOf(headers: RequestOrigin['headers'], cookieName: string): string | undefined {
  const [, bearer] = /^Bearer (.+)$/i.exec(headers['authorization'] ?? '') ?? []
  const cookies = parseCookies(headers['cookie'] ?? '')
  return (
    bearer ??
    cookies[cookieFor(cookieName, headers['host'])] ??
    cookies[cookieName] ??
    bareTokenIn(headers['authorization'])
  )
}
