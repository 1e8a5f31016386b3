import {
  HubDialer,
  isHubUrl,
  parseConnectString,
  SrvHostProvider,
  type ConnectTarget,
} from '@conclave/client'
import { nodePlatform, type Endpoint } from '@conclave/core'
import type { Asked } from '@conclave/launcher'
import type { ClientConfig } from '@conclave/host/base/client-config'

const SRV_SCHEME = 'dns-srv://'

/** Finds the servers of a target, and how to ask them. Throws `UsageError` for an invalid connect string. */
export async function serversOf(
  target: ConnectTarget,
  tls: ClientConfig['tls'],
  signal: AbortSignal,
): Promise<readonly Asked[]> {
  const hub = isHubUrl(target) ? new HubDialer(target) : undefined
  if (hub !== undefined) return [{ ...hub.endpoint, hub }]
  const endpoints = await endpointsOf(target, signal)
  if (tls === undefined) return endpoints
  const options = typeof tls === 'function' ? tls() : tls
  return endpoints.map(({ host, port }) => ({ host, port, isSecure: true, tls: options }))
}

function endpointsOf(
  target: ConnectTarget,
  signal: AbortSignal,
): readonly Endpoint[] | Promise<readonly Endpoint[]> {
  if (typeof target !== 'string') return target.resolve(signal)
  // Keep the host names: a name that does not resolve is a finding.
  if (!target.startsWith(SRV_SCHEME)) return parseConnectString(target).endpoints
  const [name = ''] = target.slice(SRV_SCHEME.length).split('/')
  return new SrvHostProvider(name, nodePlatform).resolve()
}

/** The path after the servers in a target, or an empty text. */
export function chrootOf(target: ConnectTarget): string {
  if (typeof target !== 'string' || isHubUrl(target)) return ''
  return /^(?:dns-srv:\/\/)?[^/]*(.*?)\/?$/.exec(target)?.[1] ?? ''
}
