import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { isIP } from 'node:net'
import {
  connect,
  createSecureContext,
  type ConnectionOptions,
  type SecureContext,
  type TLSSocket,
} from 'node:tls'
import { codeOf, ConclaveError, formatEndpoint, orAborted, type Endpoint } from '@conclave/core'
import { pinOf } from './handshake.ts'

const IS_NODE = process.versions['deno'] === undefined && process.versions['bun'] === undefined

/**
 * Opens TLS connections only to a holder of a pinned key. The OpenSSL of Node.js always checks that a server owns the key of its
 * certificate. Other runtimes may check that only if they verify the certificate. There, a first handshake fetches the
 * certificate, and each later one trusts only that.
 */
export class PinnedTls {
  readonly #pins: readonly string[]
  #trusted: SecureContext | undefined

  constructor(pins: readonly string[]) {
    this.#pins = pins
  }

  async connect(endpoint: Endpoint, signal: AbortSignal): Promise<TLSSocket> {
    if (IS_NODE) return this.#shakeHands(endpoint, unverified(), signal)
    const isFresh = this.#trusted === undefined
    const secureContext = (this.#trusted ??= await this.#fetch(endpoint, signal))
    try {
      return await this.#shakeHands(endpoint, { secureContext, rejectUnauthorized: true }, signal)
    } catch (error) {
      // The hub may have changed to another of the pinned keys.
      if (isFresh || !/CERT|VERIFY/.test(codeOf(error) ?? '')) throw error
      this.#trusted = undefined
      return this.connect(endpoint, signal)
    }
  }

  async #fetch(endpoint: Endpoint, signal: AbortSignal): Promise<SecureContext> {
    const socket = await this.#shakeHands(endpoint, unverified(), signal)
    const ca = certificateOf(socket).toString()
    socket.destroy()
    return createSecureContext({ ca, minVersion: 'TLSv1.3' })
  }

  async #shakeHands(
    { host, port }: Endpoint,
    options: ConnectionOptions,
    signal: AbortSignal,
  ): Promise<TLSSocket> {
    signal.throwIfAborted()
    // The key identifies the hub. The name is only for proxies that route by it.
    const name = isIP(host) === 0 ? { servername: host } : {}
    const socket = connect({ host, port, ...name, ...options, checkServerIdentity: () => undefined })
    try {
      await orAborted(
        once(
          socket.on('error', () => {}),
          'secureConnect',
        ),
        signal,
      )
      if (this.#pins.includes(pinOf(certificateOf(socket).publicKey))) return socket.setNoDelay(true)
      throw new ConclaveError(
        `the server at ${formatEndpoint({ host, port })} has another key than the URL names; check the address, and let no proxy end TLS`,
        { code: 'WRONG_HUB_KEY' },
      )
    } catch (error) {
      socket.destroy()
      // A name with several addresses fails without a message.
      throw error instanceof AggregateError ? error.errors[0] : error
    }
  }
}

let emptyContext: SecureContext | undefined

function unverified(): ConnectionOptions {
  // An empty list saves the time and the memory for the public authorities.
  emptyContext ??= createSecureContext({ ca: [], minVersion: 'TLSv1.3' })
  return { secureContext: emptyContext, rejectUnauthorized: false }
}

function certificateOf(socket: TLSSocket): X509Certificate {
  return new X509Certificate(socket.getPeerCertificate().raw)
}
