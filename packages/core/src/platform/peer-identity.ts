import type { TLSSocket } from 'node:tls'
import type { PeerIdentity } from '../network.ts'
import { subjectOf } from './distinguished-name.ts'

/** Whether a socket uses TLS. */
export function isSecure(socket: object): socket is TLSSocket {
  return (socket as Partial<TLSSocket>).encrypted === true
}

/** Returns the identity that the peer has proven by its certificate. */
export function peerIdentityOf(socket: object): PeerIdentity | undefined {
  if (!isSecure(socket) || !socket.authorized) return undefined
  // `getPeerCertificate().subject` groups the parts by type, so it does not tell their order.
  const certificate = socket.getPeerX509Certificate()
  if (certificate === undefined) return undefined
  try {
    const distinguishedName = subjectOf(certificate.raw)
    // Authorities also sign certificates without a subject. These must not share one identity.
    return distinguishedName === '' ? undefined : { distinguishedName }
  } catch (error) {
    // OpenSSL also accepts encodings that are not DER. Such a certificate gives no identity.
    if (error instanceof RangeError) return undefined
    throw error
  }
}
