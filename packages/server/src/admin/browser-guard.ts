import { isIP } from 'node:net'
import { hostname } from 'node:os'

/** The headers that reveal the origin of a browser's request. */
export interface BrowserHeaders {
  readonly host?: string | undefined
  readonly origin?: string | undefined
  readonly 'sec-fetch-site'?: string | string[] | undefined
  readonly 'sec-fetch-mode'?: string | string[] | undefined
}

/**
 * Whether a web page made the request, not a program or a person who follows a link. Browsers send `Origin`
 * with cross-site requests of scripts and with every form that posts. The server's own pages send neither.
 */
export function isFromWebPage(method: string, headers: BrowserHeaders): boolean {
  if (headers.origin !== undefined) return true
  const site = headers['sec-fetch-site'] ?? 'none'
  const isLink = method === 'GET' && headers['sec-fetch-mode'] === 'navigate'
  return site !== 'none' && site !== 'same-origin' && !isLink
}

/**
 * Whether the client used a name of this server. A web page can make a name of its own site point to this
 * server, and the browser then lets the page read the answers (DNS rebinding). This does not work with an
 * address or with another site's name.
 */
export function isOwnName({ host }: BrowserHeaders, names: readonly string[]): boolean {
  // Only HTTP/1.0 programs omit this header.
  if (host === undefined) return true
  const url = `http://${host}`
  if (!URL.canParse(url)) return false
  const name = new URL(url).hostname
  if (isIP(name.replace(/^\[|\]$/g, '')) !== 0 || name === 'localhost' || name.endsWith('.localhost'))
    return true
  return [hostname(), ...names].some(own => own.toLowerCase() === name)
}
