import type { Logger, Random } from '@conclave/core'
import {
  AuthRequest,
  checkResponse,
  encodeChallenge,
  ErrorCode,
  OpCode,
  ProtocolError,
  SaslToken,
  type JuteReader,
} from '@conclave/protocol'
import type { ClientConnection } from '../net/client-connection.ts'
import { passwordDigest } from '../state/access.ts'

/** How clients can authenticate. */
export interface AuthenticationOptions {
  /** The digest (`super:...`) of a user with all permissions. Default: none. */
  readonly superDigest?: string | undefined
  /** The distinguished name of a certificate whose owner has all permissions. Default: none. */
  readonly x509SuperUser?: string | undefined
  readonly sasl?: SaslOptions | undefined
  /** If set, a session must authenticate by one of these schemes before its other requests are accepted. */
  readonly requiredSchemes?: readonly string[] | undefined
}

/** Authentication by SASL with the mechanism DIGEST-MD5. */
export interface SaslOptions {
  /** Passwords by user name. */
  readonly users: Readonly<Record<string, string>>
  /** Names of the users with all permissions. Default: none. */
  readonly superUsers?: readonly string[] | undefined
  /** Whether a connection stays open after a wrong name or password. Default: `false`. */
  readonly allowFailedClients?: boolean | undefined
}

/** Schemes that need no request: the connection itself proves the client's address and certificate. */
const CONNECTION_SCHEMES: ReadonlySet<string> = new Set(['ip', 'x509'])

/** The same length as Apache's server uses. */
const NONCE_BYTES = 30

/** Handles the requests by which clients authenticate, and checks that they did. */
export class Authentication {
  /** Number of failed attempts to authenticate. */
  failedCount = 0
  readonly #options: AuthenticationOptions
  readonly #random: Random
  readonly #logger: Logger
  /** Challenges that were sent but not answered. */
  readonly #nonces = new WeakMap<ClientConnection, string>()

  constructor(options: AuthenticationOptions, ports: { readonly random: Random; readonly logger: Logger }) {
    this.#options = options
    this.#random = ports.random
    this.#logger = ports.logger
  }

  /** Adds the identity `super` if the certificate of a new connection belongs to the superuser. */
  welcome(client: ClientConnection): void {
    const { x509SuperUser } = this.#options
    const isSuper = client.identities.some(({ scheme, id }) => scheme === 'x509' && id === x509SuperUser)
    if (isSuper) client.addIdentity('super', '')
  }

  /** Whether the client may send requests with this opcode. */
  permits({ identities }: ClientConnection, opCode: number): boolean {
    const { requiredSchemes } = this.#options
    if (requiredSchemes === undefined || opCode === OpCode.auth || opCode === OpCode.sasl) return true
    return identities.some(({ scheme }) => requiredSchemes.includes(scheme))
  }

  /** Answers a request that needs authentication, and closes the connection. */
  refuse(client: ClientConnection, xid: number): void {
    const { requiredSchemes } = this.#options
    this.#fail(client, xid, ErrorCode.sessionClosedRequireSaslAuth, { requiredSchemes })
  }

  /**
   * Adds the identity that a request proves. With `digest`, no password is wrong: each one makes a different
   * identity. A scheme that proves nothing closes the connection.
   */
  authenticate(client: ClientConnection, xid: number, reader: JuteReader): void {
    const { scheme, auth } = AuthRequest.read(reader)
    if (scheme === 'digest') {
      const digest = passwordDigest(Buffer.from(auth ?? []).toString())
      if (digest === this.#options.superDigest) client.addIdentity('super', '')
      if (!client.addIdentity('digest', digest)) {
        return this.#fail(client, xid, ErrorCode.authFailed, { scheme, reason: 'too many identities' })
      }
    } else if (!CONNECTION_SCHEMES.has(scheme) || !client.identities.some(known => known.scheme === scheme)) {
      return this.#fail(client, xid, ErrorCode.authFailed, { scheme })
    }
    client.endFrame(client.beginFrame(xid, 0))
  }

  /** Does one step of DIGEST-MD5: an empty token asks for the challenge, and the next token answers it. */
  sasl(client: ClientConnection, xid: number, reader: JuteReader): void {
    const { sasl } = this.#options
    const token = SaslToken.read(reader).token ?? Buffer.alloc(0)
    // Apache's server sends the same reply, without a token, if it has no SASL users.
    if (sasl === undefined) return sendToken(client, xid, null)
    if (token.length === 0) {
      const nonce = Buffer.from(this.#random.bytes(NONCE_BYTES)).toString('base64')
      this.#nonces.set(client, nonce)
      return sendToken(client, xid, encodeChallenge(nonce))
    }
    const proven = this.#check(client, token, sasl)
    if (proven !== undefined && client.addIdentity('sasl', proven.username)) {
      if (sasl.superUsers?.includes(proven.username) === true) client.addIdentity('super', '')
      return sendToken(client, xid, proven.token)
    }
    const isRequired = this.#options.requiredSchemes?.includes('sasl') === true
    if (sasl.allowFailedClients === true && !isRequired) {
      this.failedCount++
      return sendToken(client, xid, null)
    }
    const code = isRequired ? ErrorCode.sessionClosedRequireSaslAuth : ErrorCode.authFailed
    this.#onFailure(client, { scheme: 'sasl' })
    // Java's client reads a token before it checks the error code, so the reply needs a token.
    sendToken(client, xid, null, code)
    client.endAfterFlush()
  }

  /** Deletes the nonce, so that each challenge can be answered only once. */
  #check(
    client: ClientConnection,
    token: Uint8Array,
    { users }: SaslOptions,
  ): ReturnType<typeof checkResponse> {
    const nonce = this.#nonces.get(client)
    this.#nonces.delete(client)
    if (nonce === undefined) return undefined
    try {
      return checkResponse(token, nonce, name => (Object.hasOwn(users, name) ? users[name] : undefined))
    } catch (error) {
      if (error instanceof ProtocolError) return undefined
      throw error
    }
  }

  #fail(client: ClientConnection, xid: number, code: number, fields: Record<string, unknown>): void {
    this.#onFailure(client, fields)
    client.failFrame(client.beginFrame(xid, 0), code)
    client.endAfterFlush()
  }

  #onFailure({ remote }: ClientConnection, fields: Record<string, unknown>): void {
    this.failedCount++
    this.#logger.log('warn', 'a client failed to authenticate', { remote, ...fields })
  }
}

function sendToken(client: ClientConnection, xid: number, token: Uint8Array | null, errorCode = 0): void {
  const start = client.beginFrame(xid, 0, errorCode)
  SaslToken.write(client.outbox.writer, { token })
  client.endFrame(start)
}
