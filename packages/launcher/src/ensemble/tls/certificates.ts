// The library encodes the certificates (RFC 5280). Node.js makes the keys and the signatures.

import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  randomBytes,
  sign,
  X509Certificate,
  type KeyObject,
} from 'node:crypto'
import { isIP } from 'node:net'
import type * as X509 from '@peculiar/asn1-x509'
import { asn1 } from './asn1.ts'
import type { Authority } from './authority.ts'

/** @internal */
export const DAY_MS = 86_400_000

/** An authority outlasts the ensemble, because all clients must learn of a new one. */
const AUTHORITY_MS = 30 * 365 * DAY_MS
/** A certificate is valid from this long ago, so that a host with a slow clock accepts it. */
const CLOCK_SKEW_MS = DAY_MS
/** RFC 5280 reserves this time for certificates that never expire. */
const NO_END_MS = Date.UTC(9999, 11, 31, 23, 59, 59)

const COMMON_NAME = '2.5.4.3'
const MAX_COMMON_NAME_CHARS = 64
const ECDSA_WITH_SHA256 = { algorithm: '1.2.840.10045.4.3.2' }
const RSA_WITH_SHA256 = { algorithm: '1.2.840.113549.1.1.11', parameters: null }

/** The holder of a certificate: a server with its name or address, or a client. */
export type Holder = { readonly host: string } | { readonly client: string }

/** The time of the signature, and the end of the certificate. */
export interface Period {
  readonly nowMs: number
  readonly endMs: number
}

/** Makes a root. It signs only servers and clients, unless `depth` allows so many authorities below it. @internal */
export function createAuthority(
  name: string,
  nowMs: number,
  { key = newKeys().privateKey, depth = 0 }: { readonly key?: KeyObject; readonly depth?: number } = {},
): Authority {
  const subject = nameOf(name)
  const fields = {
    subject,
    issuer: subject,
    publicKey: createPublicKey(key),
    extensions: authorityExtensions(depth),
  }
  return { key, chain: [signed(fields, key, { nowMs, endMs: nowMs + AUTHORITY_MS })] }
}

/** The smallest certificate. It only carries the key, so it names no host, and never expires. @internal */
export function selfSigned(name: string, key: KeyObject): X509Certificate {
  const subject = nameOf(name)
  const fields = { subject, issuer: subject, publicKey: createPublicKey(key), extensions: [] }
  return encode({ ...fields, serial: Uint8Array.of(1), fromMs: 0, endMs: NO_END_MS }, key)
}

/** Returns the root as an authority below another root. Whoever trusts either root accepts its certificates. @internal */
export function crossSign({ key, chain: [own] }: Authority, other: Authority, period: Period): Authority {
  const x509 = asn1()
  const [subject, issuer] = [own, other.chain[0]].map(
    ({ raw }) => x509.AsnConvert.parse(raw, x509.Certificate).tbsCertificate.subject,
  )
  const fields = {
    subject: subject!,
    issuer: issuer!,
    publicKey: own.publicKey,
    extensions: authorityExtensions(0),
  }
  return { key, chain: [signed(fields, other.key, period), ...other.chain] }
}

function authorityExtensions(depth: number): readonly X509.Extension[] {
  const x509 = asn1()
  return [
    extension(
      x509.id_ce_basicConstraints,
      new x509.BasicConstraints({ cA: true, pathLenConstraint: depth }),
      true,
    ),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.keyCertSign), true),
  ]
}

/** Certifies a key, by default a new one. Returns both with the intermediate authorities as one PEM file. @internal */
export function issue(
  { key, chain }: Authority,
  holder: Holder,
  period: Period,
  privateKey: KeyObject = newKeys().privateKey,
): string {
  const x509 = asn1()
  const publicKey = createPublicKey(privateKey)
  const issuer = x509.AsnConvert.parse(chain[0].raw, x509.Certificate).tbsCertificate
  const extensions = [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints(), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature), true),
    ...purposeOf(holder),
    ...referenceTo(issuer),
  ]
  const subject = nameOf('host' in holder ? holder.host : holder.client)
  const certificate = signed({ subject, issuer: issuer.subject, publicKey, extensions }, key, period)
  return toPem([certificate, ...chain.slice(0, -1)], privateKey)
}

/** ZooKeeper reads a key only as PKCS #8, and only from the file of its certificate. @internal */
export function toPem(certificates: readonly X509Certificate[], key?: KeyObject): string {
  return [...certificates, key?.export({ type: 'pkcs8', format: 'pem' }) ?? ''].map(String).join('')
}

/** A server also acts as a client: of other servers, and of itself in `install.sh`. */
function purposeOf(holder: Holder): readonly X509.Extension[] {
  const x509 = asn1()
  const usage = (...ids: string[]): X509.Extension =>
    extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(ids))
  if ('client' in holder) return [usage(x509.id_kp_clientAuth)]
  const { host } = holder
  const name = new x509.GeneralName(isIP(host) === 0 ? { dNSName: host } : { iPAddress: host })
  return [
    usage(x509.id_kp_serverAuth, x509.id_kp_clientAuth),
    extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName([name])),
  ]
}

/** Tells apart authorities with the same name. */
function referenceTo(issuer: X509.TBSCertificate): readonly X509.Extension[] {
  const x509 = asn1()
  const id = issuer.extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectKeyIdentifier)
  if (id === undefined) return []
  const keyIdentifier = x509.AsnConvert.parse(id.extnValue, x509.KeyIdentifier)
  return [extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier }))]
}

interface Fields {
  readonly subject: X509.Name
  readonly issuer: X509.Name
  readonly publicKey: KeyObject
  readonly extensions: readonly X509.Extension[]
}

function signed({ extensions, ...fields }: Fields, key: KeyObject, period: Period): X509Certificate {
  const x509 = asn1()
  const keyInfo = fields.publicKey.export({ type: 'spki', format: 'der' })
  const keyId = new x509.SubjectKeyIdentifier(createHash('sha256').update(keyInfo).digest().subarray(0, 20))
  const content = {
    ...fields,
    // The first byte keeps the number positive, and its encoding minimal.
    serial: Uint8Array.of(1, ...randomBytes(16)),
    fromMs: period.nowMs - CLOCK_SKEW_MS,
    endMs: period.endMs,
    extensions: [...extensions, extension(x509.id_ce_subjectKeyIdentifier, keyId)],
  }
  return encode(content, key)
}

interface Content extends Fields {
  readonly serial: Uint8Array<ArrayBuffer>
  readonly fromMs: number
  readonly endMs: number
}

function encode(
  { subject, issuer, publicKey, extensions, serial, fromMs, endMs }: Content,
  key: KeyObject,
): X509Certificate {
  const x509 = asn1()
  const algorithm = new x509.AlgorithmIdentifier(
    key.asymmetricKeyType === 'rsa' ? RSA_WITH_SHA256 : ECDSA_WITH_SHA256,
  )
  const keyInfo = publicKey.export({ type: 'spki', format: 'der' })
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: serial.buffer,
    signature: algorithm,
    issuer,
    subject,
    validity: new x509.Validity({ notBefore: new Date(fromMs), notAfter: new Date(endMs) }),
    subjectPublicKeyInfo: x509.AsnConvert.parse(keyInfo, x509.SubjectPublicKeyInfo),
    ...(extensions.length > 0 && { extensions: new x509.Extensions([...extensions]) }),
  })
  const signature = sign('sha256', new Uint8Array(x509.AsnConvert.serialize(tbsCertificate)), key)
  const certificate = new x509.Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: new Uint8Array(signature).buffer,
  })
  return new X509Certificate(new Uint8Array(x509.AsnConvert.serialize(certificate)))
}

function newKeys(): { readonly publicKey: KeyObject; readonly privateKey: KeyObject } {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' })
}

function nameOf(commonName: string): X509.Name {
  const x509 = asn1()
  const value = new x509.AttributeValue({ utf8String: commonName.slice(0, MAX_COMMON_NAME_CHARS) })
  const attribute = new x509.AttributeTypeAndValue({ type: COMMON_NAME, value })
  return new x509.Name([new x509.RelativeDistinguishedName([attribute])])
}

function extension(extnID: string, value: unknown, critical = false): X509.Extension {
  const x509 = asn1()
  return new x509.Extension({
    extnID,
    critical,
    extnValue: new x509.OctetString(x509.AsnConvert.serialize(value)),
  })
}
