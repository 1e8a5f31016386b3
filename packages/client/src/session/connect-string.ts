import { UsageError, type Endpoint } from '@conclave/core'
import { withoutSecret } from '../hub/hub-url.ts'

/** ZooKeeper's usual client port. @internal */
export const DEFAULT_PORT = 2181

/** The parts of a connect string. */
export interface ConnectString {
  readonly endpoints: readonly Endpoint[]
  /** Default `/`. */
  readonly chroot: string
}

/** Parses `host:port,host:port/chroot`. The port is optional. An IPv6 address with a port needs brackets. */
export function parseConnectString(text: string): ConnectString {
  const slash = text.indexOf('/')
  const hosts = slash === -1 ? text : text.slice(0, slash)
  const chroot = slash === -1 ? '/' : text.slice(slash)
  const endpoints = hosts
    .split(',')
    .map(host => host.trim())
    .filter(host => host !== '')
    .map(host => parseEndpoint(host, text))
  if (endpoints.length === 0) throw new UsageError(`connect string ${JSON.stringify(text)} names no server`)
  return { endpoints, chroot }
}

function parseEndpoint(text: string, whole: string): Endpoint {
  const match = /^\[([^\]]+)\](?::(\d+))?$/.exec(text) ?? /^([^:\s]+)(?::(\d+))?$/.exec(text)
  // An IPv6 address without a port has no brackets. It has seven colons, or fewer with `::` or an IPv4 address.
  const isLong = text.includes('::') || text.split(':').length > 6
  if (match === null && isLong && /^[0-9a-f:.%]+$/i.test(text)) {
    return { host: text, port: DEFAULT_PORT }
  }
  const port = Number(match?.[2] ?? DEFAULT_PORT)
  if (match === null || port < 1 || port > 65_535) {
    if (withoutSecret(whole) !== whole)
      throw new UsageError('the connect string is neither host:port nor a URL that begins with conclave://')
    const where = text === whole ? '' : ` in ${JSON.stringify(whole)}`
    throw new UsageError(`${JSON.stringify(text)}${where} is not host:port`)
  }
  return { host: match[1]!, port }
}
