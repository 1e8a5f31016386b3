import { createPrivateKey, X509Certificate, type KeyObject } from 'node:crypto'
import { UsageError } from '@conclave/core'

/** A certificate authority that can sign. */
export interface Authority {
  readonly key: KeyObject
  /** The certificate of `key`, then its issuer, and so on up to a root. */
  readonly chain: readonly [X509Certificate, ...X509Certificate[]]
}

/** The content of a PEM file, and its path for messages. */
export interface PemFile {
  readonly path: string
  readonly text: string
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*(-----END CERTIFICATE-----)?/g

/** Throws `UsageError` unless the file has at least one certificate, and all are whole. */
export function certificatesIn({ path, text }: PemFile): readonly [X509Certificate, ...X509Certificate[]] {
  const [first, ...others] = (text.match(CERTIFICATE) ?? []).map((pem, i) => {
    try {
      return new X509Certificate(pem)
    } catch (error) {
      throw new UsageError(`certificate ${i + 1} in ${path} is damaged`, error)
    }
  })
  if (first === undefined) throw new UsageError(`${path} contains no certificate`)
  return [first, ...others]
}

/** Compares signatures too, because two authorities can have the same name. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey)
}

/** When the first certificate of the chain expires. Nothing that the authority signs is valid for longer. */
export function endOf({ chain }: Authority): number {
  return Math.min(...chain.map(({ validTo }) => Date.parse(validTo)))
}

/** The date in UTC, as `2030-01-31`. */
export function dayOf(timeMs: number): string {
  return new Date(timeMs).toISOString().slice(0, 10)
}

/** Throws `UsageError` if servers or clients would refuse the certificates that this authority signs. @internal */
export function parseAuthority(
  files: { readonly cert: PemFile; readonly key: PemFile; readonly passphrase?: string | undefined },
  nowMs: number,
): Authority {
  const { path } = files.cert
  const certificates = certificatesIn(files.cert)
  const key = parseKey(files.key, files.passphrase)
  const own = certificates.find(each => each.checkPrivateKey(key))
  if (own === undefined) throw new UsageError(`${files.key.path} is not the key of a certificate in ${path}`)
  if (!own.ca) throw new UsageError(`${path} is not the certificate of an authority: it may not sign others`)
  const chain: [X509Certificate, ...X509Certificate[]] = [own]
  for (let last = own; !isIssuedBy(last, last); last = chain.at(-1)!) {
    const issuer = certificates.find(each => !chain.includes(each) && isIssuedBy(last, each))
    if (issuer === undefined) {
      const name = last.issuer.replaceAll('\n', ', ')
      throw new UsageError(`${path} lacks the certificate of '${name}': append all issuers up to the root`)
    }
    chain.push(issuer)
  }
  const endMs = endOf({ key, chain })
  const startMs = Math.max(...chain.map(({ validFrom }) => Date.parse(validFrom)))
  if (endMs <= nowMs) throw new UsageError(`the authority in ${path} has expired on ${dayOf(endMs)}`)
  if (startMs > nowMs) throw new UsageError(`the authority in ${path} is not valid before ${dayOf(startMs)}`)
  return { key, chain }
}

function parseKey({ path, text }: PemFile, passphrase: string | undefined): KeyObject {
  let key: KeyObject
  try {
    // Without any passphrase, OpenSSL would ask on the terminal.
    key = createPrivateKey({ key: text, passphrase: passphrase ?? '' })
  } catch (error) {
    const problem = text.includes('ENCRYPTED')
      ? 'is encrypted: set CONCLAVE_CA_PASSPHRASE to its passphrase'
      : 'contains no private key'
    throw new UsageError(`${path} ${problem}`, error)
  }
  if (key.asymmetricKeyType === 'rsa' || key.asymmetricKeyType === 'ec') return key
  throw new UsageError(
    `${path} has a key of the type ${key.asymmetricKeyType}: use an authority with RSA or ECDSA`,
  )
}
