import { lookup } from 'node:dns'
import { once } from 'node:events'
import {
  request as httpRequest,
  validateHeaderName,
  validateHeaderValue,
  type IncomingMessage,
} from 'node:http'
import { request as httpsRequest } from 'node:https'
import { connect, isIP, type LookupFunction } from 'node:net'
import { checkServerIdentity, connect as connectTls, type ConnectionOptions } from 'node:tls'
import { formatEndpoint, messageOf, UsageError } from '@conclave/core'
import type { CheckDescription, CheckProbe, CheckStatus } from '@conclave/discovery'
import { forbidden, type AllowedAddresses } from './allowed-addresses.ts'
import { assertServing } from './grpc-health.ts'

/** A probe that a serving process runs. */
export type NetworkProbe = Extract<CheckProbe, { kind: 'http' | 'tcp' }>
type TcpProbe = Extract<CheckProbe, { kind: 'tcp' }>
type HttpProbe = Extract<CheckProbe, { kind: 'http' }>

/** The output never contains a response's body, so a check cannot read pages for its owner. */
export interface ProbeResult {
  readonly status: CheckStatus
  readonly output: string
}

const MAX_REDIRECTS = 5
const MAX_HEADER_BYTES = 64 * 1024
const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308])

export function isNetworkProbe(probe: CheckProbe): probe is NetworkProbe {
  return probe.kind === 'http' || probe.kind === 'tcp'
}

/** Throws `UsageError` for a check that could never pass. */
export function admitCheck({ id, probe }: CheckDescription, allowed: AllowedAddresses): void {
  if (probe.kind === 'tcp') allowed.assertAllowed(probe.host)
  if (probe.kind !== 'http') return
  allowed.assertAllowed(hostOf(new URL(probe.url)))
  if (!/^(?!CONNECT$)[A-Z]+$/i.test(probe.method ?? 'GET'))
    throw new UsageError(`the check ${id} cannot use the method ${JSON.stringify(probe.method)}`)
  for (const [name, values] of Object.entries(probe.headers ?? {})) {
    try {
      validateHeaderName(name)
      for (const value of values) validateHeaderValue(name, value)
    } catch {
      throw new UsageError(`the check ${id} has the invalid header ${JSON.stringify(name)}`)
    }
  }
}

/** Never rejects. The reason of `signal` becomes the output. */
export async function runProbe(
  probe: NetworkProbe,
  allowed: AllowedAddresses,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const what = describe(probe)
  try {
    if (probe.kind === 'tcp') {
      await callPort(probe, allowed, signal)
      return { status: 'passing', output: `${what}: Success` }
    }
    const code = await statusAfterRedirects(probe, allowed, signal)
    const status = code >= 200 && code < 300 ? 'passing' : code === 429 ? 'warning' : 'critical'
    return { status, output: `${what}: ${code}` }
  } catch (error) {
    const cause: unknown = error instanceof AggregateError ? error.errors[0] : error
    return { status: 'critical', output: `${what}: ${messageOf(signal.aborted ? signal.reason : cause)}` }
  }
}

async function callPort(probe: TcpProbe, allowed: AllowedAddresses, signal: AbortSignal): Promise<void> {
  const { host, port, useTls, grpcService: service } = probe
  allowed.assertAllowed(host)
  const target = { host, port, lookup: lookupWithin(allowed) }
  const socket = useTls
    ? connectTls({
        ...target,
        ...trustOf(probe, host),
        ...(service !== undefined && { ALPNProtocols: ['h2'] }),
      })
    : connect(target)
  try {
    await once(socket, useTls ? 'secureConnect' : 'connect', { signal })
    const origin = `${useTls ? 'https' : 'http'}://${formatEndpoint(probe)}`
    if (service !== undefined) await assertServing(socket, { origin, service }, signal)
  } finally {
    // The result is known, so a late error of the socket means nothing.
    socket.on('error', () => {}).destroy()
  }
}

function trustOf(
  { skipTlsVerify, tlsServerName }: NetworkProbe,
  defaultName?: string,
): Pick<ConnectionOptions, 'rejectUnauthorized' | 'servername' | 'checkServerIdentity'> {
  const name = tlsServerName ?? defaultName
  const rejectUnauthorized = skipTlsVerify !== true
  if (name === undefined) return { rejectUnauthorized }
  if (isIP(name) === 0) return { rejectUnauthorized, servername: name }
  // A handshake cannot name an address.
  return {
    rejectUnauthorized,
    checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
  }
}

async function statusAfterRedirects(
  first: HttpProbe,
  allowed: AllowedAddresses,
  signal: AbortSignal,
): Promise<number> {
  let probe = first
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    const { statusCode = 0, headers } = await send(probe, allowed, signal)
    if (!REDIRECTS.has(statusCode) || headers.location === undefined) return statusCode
    const url = new URL(headers.location, probe.url)
    probe = {
      ...probe,
      url: url.href,
      // The headers may contain a password.
      ...(url.origin !== new URL(probe.url).origin && { headers: undefined }),
      ...(statusCode < 307 && { method: 'GET', body: undefined }),
    }
  }
  throw new Error(`more than ${MAX_REDIRECTS} redirects`)
}

function send(probe: HttpProbe, allowed: AllowedAddresses, signal: AbortSignal): Promise<IncomingMessage> {
  const { method = 'GET', headers = {}, body } = probe
  const url = new URL(probe.url)
  allowed.assertAllowed(hostOf(url))
  return new Promise((resolve, reject) => {
    const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, {
      method,
      headers: { 'User-Agent': 'Conclave health check' },
      agent: false,
      maxHeaderSize: MAX_HEADER_BYTES,
      lookup: lookupWithin(allowed),
      ...trustOf(probe),
      signal,
    })
    request.on('error', reject).on('response', response => {
      resolve(response)
      request.destroy()
    })
    // A protocol upgrade ends the request without a response or an error.
    request.on('close', () => reject(new Error('the connection was closed without an answer')))
    for (const [name, values] of Object.entries(headers))
      request.setHeader(name, values.length === 1 ? values[0]! : values)
    // Conclave's HTTP interfaces trust connections of this process's user. This header makes them refuse a check's write.
    if (!/^(GET|HEAD)$/i.test(method)) request.setHeader('Sec-Fetch-Site', 'cross-site')
    request.end(body)
  })
}

/** Filters the very addresses that the socket will use, so a name cannot change between the test and the call. */
function lookupWithin(allowed: AllowedAddresses): LookupFunction {
  return (name, options, callback) =>
    lookup(name, { ...options, all: true }, (error, found) => {
      if (error !== null) return callback(error, [])
      const addresses = found.filter(({ address }) => allowed.has(address))
      const [first] = addresses
      if (first === undefined) callback(forbidden(name), [])
      else if (options.all === true) callback(null, addresses)
      else callback(null, first.address, first.family)
    })
}

/** Leaves out the credentials and the query of a URL, because everybody can read the output. */
function describe(probe: NetworkProbe): string {
  if (probe.kind === 'tcp' && probe.grpcService !== undefined)
    return `gRPC check ${formatEndpoint(probe)}${probe.grpcService && `/${probe.grpcService}`}`
  if (probe.kind === 'tcp') return `TCP connect ${formatEndpoint(probe)}`
  const { origin, pathname } = new URL(probe.url)
  return `HTTP ${probe.method ?? 'GET'} ${origin}${pathname}`
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[(.*)\]$/, '$1')
}
