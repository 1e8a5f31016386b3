import { formatEndpoint, MAX_TIMER_MS, parseDuration, UsageError, type Endpoint } from '@conclave/core'

/** @internal */
export const DEFAULT_HUB_PORT = 7000

/**
 * How long a client waits for its hub by default: a restart of two minutes, and the time to connect again.
 * @internal
 */
export const DEFAULT_OUTAGE_MS = 150_000

const PIN = /^[\w-]{43}$/
const PARAMETERS = ['key', 'also', 'outage']

/** What `conclave://NAME:SECRET@HOST:PORT?key=PIN` says. @internal */
export interface HubAddress {
  /** The host of the URL, and then those of `also`. */
  readonly endpoints: readonly Endpoint[]
  readonly name: string
  readonly secret: string
  /** The hub must have one of these public keys. A URL has two during a rotation. */
  readonly pins: readonly string[]
  readonly outageMs?: number | undefined
}

/** @internal */
export function isHubUrl(target: unknown): target is `conclave://${string}` {
  return typeof target === 'string' && /^\s*conclave:\/\//i.test(target)
}

/** Throws `UsageError`. Its message quotes nothing, because any part of a mistyped URL may be the secret. @internal */
export function parseHubUrl(text: string): HubAddress {
  const url = urlOf(text, 'must have the form conclave://NAME:SECRET@HOST:PORT?key=PIN')
  const listed = (name: string): string[] => url.searchParams.getAll(name).flatMap(each => each.split(','))
  const pins = listed('key')
  const outage = url.searchParams.get('outage')
  const outageMs = outage === null ? undefined : (parseDuration(outage) ?? 0)
  if (url.username === '' || url.password === '') throw malformed('lacks NAME:SECRET@ before its host')
  if (url.pathname.length > 1 || url.hash !== '') throw malformed('can have neither a path nor a #')
  if ([...url.searchParams.keys()].some(name => !PARAMETERS.includes(name)))
    throw malformed(`has an unknown parameter; there are ${PARAMETERS.join(', ')}`)
  if (pins.length === 0 || !pins.every(pin => PIN.test(pin)))
    throw malformed("needs ?key= with the 43 characters that 'conclave hub key show' prints")
  if (outageMs !== undefined && !(outageMs >= 1 && outageMs <= MAX_TIMER_MS))
    throw malformed('needs a duration of up to 24 days after outage=, such as 30s')
  const others = listed('also').map(host => urlOf(`conclave://${host}`, 'needs HOST:PORT after also='))
  const [name, secret] = [decoded(url.username), decoded(url.password)]
  return { endpoints: [url, ...others].map(endpointOf), name, secret, pins, outageMs }
}

/** @internal */
export function formatHubUrl({ endpoints, name, secret, pins }: HubAddress): string {
  const [first, ...others] = endpoints.map(formatEndpoint)
  const also = others.length === 0 ? '' : `&also=${others.join(',')}`
  return `conclave://${encodeURIComponent(name)}:${encodeURIComponent(secret)}@${first}?key=${pins.join(',')}${also}`
}

/** Returns a connect string that may be shown, even if it is a mistyped URL. @internal */
export function withoutSecret(connect: string): string {
  if (connect.startsWith('embedded:')) return connect
  if (connect.includes('@')) return connect.replace(/^(\w+:\/\/[^:@]*:)?[^]*@/, '$1***@')
  return connect.replace(/(conclave:\/)[^]*/i, '$1/***')
}

function urlOf(text: string, problem: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined
  if (url === undefined || url.hostname === '' || url.hostname.includes(',') || url.port === '0')
    throw malformed(problem)
  return url
}

function endpointOf({ hostname, port }: URL): Endpoint {
  return { host: hostname.replace(/^\[|\]$/g, ''), port: port === '' ? DEFAULT_HUB_PORT : Number(port) }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    throw malformed('has a % in its name or secret; write it as %25')
  }
}

function malformed(problem: string): UsageError {
  return new UsageError(`the URL of a hub ${problem}`)
}
