import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  sign,
  X509Certificate,
  type KeyObject,
} from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import { pinOf } from '@conclave/client'
import { UsageError } from '@conclave/core'

/** Applications trust the certificate that they have seen, so a restart must keep it. @internal */
export interface HubKey {
  readonly privateKey: string
  /** PEM. */
  readonly certificate: string
}

/** Returns a key on one line, which suits a variable: PKCS #8 in Base64url. Every runtime can verify P-256. @internal */
export function newPrivateKey(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  return privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64url')
}

/** Throws `UsageError`. @internal */
export function pinOfKey(privateKey: string): string {
  return pinOf(createPublicKey(parseKey(privateKey)))
}

export function certify(privateKey: string): HubKey {
  return { privateKey, certificate: new X509Certificate(selfSigned(parseKey(privateKey))).toString() }
}

export function contextOf({ privateKey, certificate }: HubKey): SecureContext {
  const key = parseKey(privateKey).export({ type: 'pkcs8', format: 'pem' })
  return createSecureContext({ key, cert: certificate, ca: [], minVersion: 'TLSv1.3' })
}

function parseKey(text: string): KeyObject {
  try {
    const key = createPrivateKey({ key: Buffer.from(text, 'base64url'), type: 'pkcs8', format: 'der' })
    if (key.asymmetricKeyDetails?.namedCurve === 'prime256v1') return key
  } catch {
    // The errors of OpenSSL say nothing that helps.
  }
  throw new UsageError("the hub's key is incomplete, or was not made by 'conclave hub init'")
}

const Tag = {
  integer: 2,
  bits: 3,
  oid: 6,
  text: 12,
  utcTime: 23,
  time: 24,
  sequence: 48,
  set: 49,
  version: 160,
}
const ECDSA_WITH_SHA256 = Buffer.from('2a8648ce3d040302', 'hex')
const COMMON_NAME = Buffer.from('550403', 'hex')

/** The smallest certificate of RFC 5280. It only carries the key, so it names no host, and never expires. */
function selfSigned(key: KeyObject): Buffer {
  const algorithm = der(Tag.sequence, der(Tag.oid, ECDSA_WITH_SHA256))
  const commonName = der(Tag.sequence, der(Tag.oid, COMMON_NAME), der(Tag.text, Buffer.from('Conclave hub')))
  const name = der(Tag.sequence, der(Tag.set, commonName))
  const validity = der(
    Tag.sequence,
    der(Tag.utcTime, Buffer.from('700101000000Z')),
    der(Tag.time, Buffer.from('99991231235959Z')),
  )
  const version = der(Tag.version, der(Tag.integer, Buffer.of(2)))
  const serial = der(Tag.integer, Buffer.of(1))
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' })
  const body = der(Tag.sequence, version, serial, algorithm, name, validity, name, publicKey)
  return der(Tag.sequence, body, algorithm, der(Tag.bits, Buffer.of(0), sign('sha256', body, key)))
}

function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts)
  const { length } = content
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.of(tag, ...size), content])
}
