import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto'
import { createSecureContext, type SecureContext } from 'node:tls'
import { pinOf } from '@conclave/client'
import { preferredGroups, UsageError } from '@conclave/core'
import { selfSigned } from '@conclave/launcher/certificates'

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
  return { privateKey, certificate: selfSigned('Conclave hub', parseKey(privateKey)).toString() }
}

export function contextOf({ privateKey, certificate }: HubKey): SecureContext {
  const key = parseKey(privateKey).export({ type: 'pkcs8', format: 'pem' })
  return createSecureContext({ key, cert: certificate, ca: [], minVersion: 'TLSv1.3', ...preferredGroups() })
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
