import { X509Certificate } from 'node:crypto'
import { connect } from 'node:tls'
import { formatEndpoint } from '@conclave/core'
import type { Asked } from '@conclave/launcher'
import { count } from '@conclave/host/base/wording'
import type { Finding } from './finding.ts'

/**
 * A certificate that expires within this time is reported. Most authorities renew certificates 30 days before expiry.
 */
const SOON_MS = 14 * 86_400_000

/** Where a certificate is used, and when it expires. */
export interface ObservedCertificate {
  readonly where: string
  readonly endsAtMs: number
}

/** Finds out when the certificates of the servers and of this client expire. Ignores servers that cannot be reached. */
export async function observeCertificates(
  servers: readonly Asked[],
  timeoutMs: number,
): Promise<readonly ObservedCertificate[]> {
  const own = servers.find(({ tls }) => tls?.cert !== undefined)?.tls?.cert
  const ofServers = await Promise.all(
    servers.filter(({ isSecure }) => isSecure).map(each => observeCertificate(each, timeoutMs)),
  )
  return [
    ...(own === undefined ? [] : [{ where: 'this client', ...endOf(new X509Certificate(own).validTo) }]),
    ...ofServers.filter(each => each !== undefined),
  ]
}

function observeCertificate(asked: Asked, timeout: number): Promise<ObservedCertificate | undefined> {
  const { host, port, tls } = asked
  return new Promise(resolve => {
    // Accept an invalid certificate too, to read its expiry date.
    const socket = connect({ host, port, timeout, ...tls, rejectUnauthorized: false }, () => {
      resolve({ where: formatEndpoint(asked), ...endOf(socket.getPeerCertificate().valid_to) })
      socket.destroy()
    })
    socket.on('timeout', () => socket.destroy())
    socket.on('error', () => {})
    socket.on('close', () => resolve(undefined))
  })
}

function endOf(date: string): Pick<ObservedCertificate, 'endsAtMs'> {
  return { endsAtMs: Date.parse(date) }
}

/** Finds certificates that have expired, or will soon. */
export function certificateFindings(
  certificates: readonly ObservedCertificate[],
  nowMs: number,
): readonly Finding[] {
  return certificates
    .filter(({ endsAtMs }) => endsAtMs - nowMs < SOON_MS)
    .map(({ where, endsAtMs }) => ({
      check: 'certificate',
      where,
      problem:
        endsAtMs <= nowMs
          ? `Its certificate has expired on ${new Date(endsAtMs).toISOString()}.`
          : `Its certificate expires in ${count(Math.ceil((endsAtMs - nowMs) / 86_400_000), 'day')}.`,
      advice: 'Renew it. Restart programs that do not read the new file by themselves.',
    }))
}
