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
import {
  codeOf,
  ConclaveError,
  formatEndpoint,
  orAborted,
  preferredGroups,
  type Endpoint,
} from '@conclave/core'
import { AddressRace, type Handshake } from './address-race.ts'
import { pinOf } from './handshake.ts'

const IS_NODE = process.versions['deno'] === undefined && process.versions['bun'] === undefined

export interface TlsAttempt {
  readonly endpoint: Endpoint
  readonly signal: AbortSignal
  /** Tells whether the attempt has a TCP connection. */
  readonly onConnected: (isConnected: boolean) => void
}

/**
 * Opens TLS connections only to a holder of a pinned key. The OpenSSL of Node.js always checks that a server owns the key of its
 * certificate. Other runtimes may check that only if they verify the certificate. There, a first handshake fetches the
 * certificate, and each later one trusts only that.
 */
export class PinnedTls {
  readonly #pins: readonly string[]
  readonly #race = new AddressRace()
  #trusted: SecureContext | undefined

  constructor(pins: readonly string[]) {
    this.#pins = pins
  }

  async connect(attempt: TlsAttempt): Promise<TLSSocket> {
    if (IS_NODE) return this.#shakeHands(attempt, unverified())
    const isFresh = this.#trusted === undefined
    const secureContext = (this.#trusted ??= await this.#fetch(attempt))
    try {
      return await this.#shakeHands(attempt, { secureContext, rejectUnauthorized: true })
    } catch (error) {
      // The hub may have changed to another of the pinned keys.
      if (isFresh || !/CERT|VERIFY/.test(codeOf(error) ?? '')) throw error
      this.#trusted = undefined
      return this.connect(attempt)
    }
  }

  async #fetch(attempt: TlsAttempt): Promise<SecureContext> {
    const socket = await this.#shakeHands(attempt, unverified())
    const ca = new X509Certificate(socket.getPeerCertificate().raw).toString()
    socket.destroy()
    return createSecureContext({ ca, minVersion: 'TLSv1.3' })
  }

  #shakeHands(
    { endpoint: { host, port }, signal, onConnected }: TlsAttempt,
    options: ConnectionOptions,
  ): Promise<TLSSocket> {
    // The key identifies the hub. The name is only for proxies that route by it.
    const name = isIP(host) === 0 ? { servername: host } : {}
    const handshake: Handshake<TLSSocket> = async (address, own, onConnect) => {
      own.throwIfAborted()
      const socket = connect({
        host: address,
        port,
        ...name,
        ...options,
        checkServerIdentity: () => undefined,
      })
      try {
        socket.on('error', () => {}).once('connect', onConnect)
        await orAborted(once(socket, 'secureConnect'), own)
        // Not every runtime emits `connect` for TLS.
        onConnect()
        if (this.#pins.includes(pinOfCertificate(socket.getPeerCertificate().raw)))
          return socket.setNoDelay(true)
        throw new ConclaveError(
          `the server at ${formatEndpoint({ host, port })} has another key than the URL names; check the address, and let no proxy end TLS`,
          { code: 'WRONG_HUB_KEY' },
        )
      } catch (error) {
        socket.off('connect', onConnect).destroy()
        throw error
      }
    }
    return this.#race.run(host, signal, handshake, onConnected)
  }
}

let emptyContext: SecureContext | undefined

function unverified(): ConnectionOptions {
  // An empty list saves the time and the memory for the public authorities.
  emptyContext ??= createSecureContext({ ca: [], minVersion: 'TLSv1.3', ...preferredGroups() })
  return { secureContext: emptyContext, rejectUnauthorized: false }
}

/** Parsing a certificate costs as much as the handshake, and a hub keeps its certificate across restarts. */
let lastSeen: { readonly raw: Buffer; readonly pin: string } | undefined

function pinOfCertificate(raw: Uint8Array): string {
  if (lastSeen?.raw.equals(raw) !== true)
    lastSeen = { raw: Buffer.from(raw), pin: pinOf(new X509Certificate(raw).publicKey) }
  return lastSeen.pin
}
