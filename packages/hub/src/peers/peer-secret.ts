import { createECDH, createHash, createPrivateKey, hkdfSync, type KeyObject } from 'node:crypto'
import { UsageError, weaknessOf } from '@conclave/core'
import { createAuthority, crossSign, DAY_MS, issue, toPem } from '@conclave/launcher/certificates'
import { SECRET_VARIABLE } from './peer-list.ts'

/** A certificate lets everybody who sees it guess the secret offline. */
const MIN_SECRET_CHARS = 32
const CERTIFICATE_MS = 90 * DAY_MS

/** Returns one secret, or the new and the old secret of a change. Throws `UsageError`. */
export function parseSecrets(text: string | undefined): readonly string[] {
  const secrets = [...new Set((text ?? '').split(/[\s,]+/).filter(each => each !== ''))]
  const advice = "'openssl rand -hex 32' makes one"
  if (secrets.length === 0)
    throw new UsageError(`--peers needs the same ${SECRET_VARIABLE} on all three hubs; ${advice}`)
  if (secrets.length > 2)
    throw new UsageError(`${SECRET_VARIABLE} takes one secret, or NEW,OLD during a change`)
  for (const secret of secrets) {
    const weakness =
      secret.length < MIN_SECRET_CHARS
        ? `it has fewer than ${MIN_SECRET_CHARS} characters`
        : weaknessOf(secret)
    if (weakness !== undefined)
      throw new UsageError(`${SECRET_VARIABLE} needs a random secret, but ${weakness}; ${advice}`)
  }
  return secrets
}

/** PEM. */
export interface Credentials {
  readonly own: string
  readonly trusted: string
}

/**
 * Each secret yields the key of an authority, the same on all of these peers. During a change, the old authority vouches for the new
 * one. So a server with both secrets is accepted by servers with either.
 */
export function quorumCredentials(
  secrets: readonly string[],
  peers: string,
  host: string,
  nowMs: number,
  ownKey?: KeyObject,
): Credentials {
  const [first, second] = secrets.map(secret => {
    const key = deriveKey(secret, peers)
    const id = createHash('sha256')
      .update(key.export({ format: 'jwk' }).x!)
      .digest('hex')
      .slice(0, 16)
    return createAuthority(`Conclave hubs ${id}`, nowMs, { key, depth: 1 })
  })
  const period = { nowMs, endMs: nowMs + CERTIFICATE_MS }
  return {
    own: issue(second === undefined ? first! : crossSign(first!, second, period), { host }, period, ownKey),
    trusted: toPem([...first!.chain, ...(second?.chain ?? [])]),
  }
}

function deriveKey(secret: string, peers: string): KeyObject {
  const scalar = Buffer.from(hkdfSync('sha256', secret, peers, 'conclave hubs: authority', 32))
  // This keeps the number below the order of the curve.
  scalar[0]! &= 0x7f
  const curve = createECDH('prime256v1')
  curve.setPrivateKey(scalar)
  const point = curve.getPublicKey()
  const [d, x, y] = [scalar, point.subarray(1, 33), point.subarray(33)].map(part =>
    part.toString('base64url'),
  )
  return createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', d: d!, x: x!, y: y! } })
}
