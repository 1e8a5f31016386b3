// The redirect rules of the Fetch standard.

import type { PlainRequest } from './plain-request.ts'

export interface Hop {
  readonly url: URL
  readonly request: PlainRequest
  /** How many redirects have led here. */
  readonly redirects: number
  /** The type of the response: `cors` once a redirect has left the first origin. */
  readonly type: 'basic' | 'cors'
}

const MAX_REDIRECTS = 20
export const REDIRECT_STATUSES: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])

const BODY_HEADERS = ['content-encoding', 'content-language', 'content-location', 'content-type']
const CREDENTIAL_HEADERS = ['authorization', 'proxy-authorization', 'cookie']

/** `location` is the header's value in Latin-1. Throws if `fetch` would not follow it. */
export function nextHop({ url: from, request, redirects, type }: Hop, status: number, location: string): Hop {
  if (redirects === MAX_REDIRECTS) throw new Error('redirect count exceeded')
  const url = new URL(Buffer.from(location, 'latin1').toString(), from)
  if (url.protocol !== 'http:' && url.protocol !== 'https:')
    throw new Error('URL scheme must be a HTTP(S) scheme')
  if (url.username !== '' || url.password !== '')
    throw new Error('the URL of a redirect contains credentials')
  const { method } = request
  const isSameOrigin = url.origin === from.origin
  const becomesGet =
    status === 303 ? method !== 'GET' && method !== 'HEAD' : status < 303 && method === 'POST'
  const dropped = [...(becomesGet ? BODY_HEADERS : []), ...(isSameOrigin ? [] : CREDENTIAL_HEADERS)]
  const headers = Object.fromEntries(
    Object.entries(request.headers).filter(([name]) => !dropped.includes(name)),
  )
  return {
    url,
    request: { ...request, headers, ...(becomesGet && { method: 'GET', body: undefined }) },
    redirects: redirects + 1,
    type: isSameOrigin ? type : 'cors',
  }
}
