import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { Metric } from './exposition.ts'
import { gauge } from './samples.ts'

/** By name: the path of a PEM file, or a function that returns PEM. */
export type Certificates = Readonly<Record<string, string | (() => string)>>

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g

export function backupMetric(backupMs: number | undefined, nowMs: number): Metric {
  return gauge(
    'conclave_backup_age_seconds',
    'The time since the last whole backup, or since the creation of a cluster that has none.',
    backupMs === undefined ? [] : [[{}, Math.max(0, nowMs - backupMs) / 1_000]],
  )
}

/** Reads the certificates again, so that a renewal shows at once. */
export function certificateMetric(certificates: Certificates): Metric {
  return gauge(
    'conclave_certificate_expiry_timestamp_seconds',
    'When the first certificate of a chain expires. 0 if it cannot be read.',
    Object.entries(certificates).map(([certificate, source]) => [
      { certificate },
      expiryMsOf(source) / 1_000,
    ]),
  )
}

function expiryMsOf(source: Certificates[string]): number {
  try {
    const chain = (typeof source === 'string' ? readFileSync(source, 'latin1') : source()).match(CERTIFICATE)
    return chain === null ? 0 : Math.min(...chain.map(pem => Date.parse(new X509Certificate(pem).validTo)))
  } catch {
    // The alert fires, and the other metrics still arrive.
    return 0
  }
}
