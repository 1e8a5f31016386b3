// `fetch` does not suit a health check. It refuses about 80 ports, such as 6000, and obeys `HTTP_PROXY` under
// `NODE_USE_ENV_PROXY`.

import type { IncomingMessage } from 'node:http'

/** The limit of `fetch`. */
const MAX_REDIRECTS = 20
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])
/** The limit of the stable port. */
const MAX_HEADER_BYTES = 64 * 1024
/** Servers may choose their response by these headers, which `fetch` sends too. */
const HEADERS = { Accept: '*/*', 'Accept-Language': '*', 'User-Agent': 'node' }
const LOOPBACK = /^(?:localhost|127(?:\.\d+){3}|0\.0\.0\.0|\[::1?\])$/

/** Whether this is an `http:` URL on a loopback address. */
export function isLoopbackUrl(url: string | URL): boolean {
  if (!URL.canParse(String(url))) return false
  const { protocol, hostname } = new URL(url)
  return protocol === 'http:' && LOOPBACK.test(hostname)
}

/** Sends a GET without a proxy, follows redirects, and returns the last status. */
export async function statusOf(first: URL, signal: AbortSignal): Promise<number> {
  let url = first
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const { statusCode = 0, headers } = await get(url, signal)
    if (!REDIRECTS.has(statusCode) || headers.location === undefined) return statusCode
    url = new URL(Buffer.from(headers.location, 'latin1').toString(), url)
  }
  throw new Error(`more than ${MAX_REDIRECTS} redirects`)
}

async function get(url: URL, signal: AbortSignal): Promise<IncomingMessage> {
  const client = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  return new Promise((resolve, reject) => {
    client
      // Only the global agent reads the proxy variables.
      .get(url, { agent: false, headers: HEADERS, maxHeaderSize: MAX_HEADER_BYTES, signal })
      .on('response', response => resolve(response.destroy()))
      .on('error', reject)
      // A protocol upgrade ends the request without a response or an error.
      .on('close', () => reject(new Error('the connection was closed without a response')))
  })
}
