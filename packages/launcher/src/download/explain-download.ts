import { codeOf } from '@conclave/core'
import type { Proxy } from './proxy.ts'

/** How far a request has come. */
export interface Progress {
  readonly url: URL
  readonly proxy: Proxy | undefined
  /** The proxy's answer to `CONNECT`. */
  tunnelStatus?: number
  status?: number
  bytes: number
}

/** The code of a request that was silent for too long. */
export const SILENT = 'SILENT'

/** Names the step at which a request has failed. Without an error, its status is the failure. */
export function explainDownload(
  { url, proxy, tunnelStatus, status, bytes }: Progress,
  error?: unknown,
): string {
  const code = error === undefined ? undefined : (codeOf(error) ?? 'no valid answer')
  const ofProxy = proxy && `the proxy ${proxy.url.host} of ${proxy.source}`
  if (proxy !== undefined && (tunnelStatus ?? status) === 407)
    return `${ofProxy} does not accept the user and the password in its URL (status 407)`
  if (tunnelStatus !== undefined && tunnelStatus !== 200)
    return `${ofProxy} opens no connection to ${url.host} (status ${tunnelStatus})`
  if (code === undefined)
    return `${url.host} answers with status ${status}${ofProxy ? `, through ${ofProxy}` : ''}`
  if (status !== undefined)
    return `the transfer has ${code === SILENT ? 'stalled' : 'broken off'} after ${bytes} bytes`
  const peer = (tunnelStatus === undefined ? ofProxy : undefined) ?? url.host
  if (/SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)/.test(code))
    return `the certificate of ${peer} is not trusted (${code}): name its authority in NODE_EXTRA_CA_CERTS, or in npm's setting cafile`
  if (code.includes('CERT')) return `the certificate of ${peer} is invalid (${code})`
  const advice = proxy === undefined ? ': if this network needs a proxy, set HTTPS_PROXY' : ''
  if (code === SILENT) return `${peer} does not answer${advice}`
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return `the name of ${peer} is unknown (${code})${advice}`
  return `the connection to ${peer} has failed (${code})${advice}`
}
