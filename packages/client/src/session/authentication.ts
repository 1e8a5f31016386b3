import { types } from 'node:util'
import { deferred, UsageError, type Deferred, type Random } from '@conclave/core'
import { auth as authOperation, sasl, SpecialXid, type JuteReader } from '@conclave/protocol'
import { SASL_XID, type Connection } from './connection.ts'
import { toBytes } from '../data.ts'
import type { ErrorContext, ZooKeeperError } from '../errors.ts'
import type { AuthInfo } from '../options.ts'
import { answerChallenge, type SaslCredentials } from './sasl-digest-md5.ts'
import { AuthFailedError, errorFromCode } from '../server-errors.ts'

/** An identity, and whether a server has accepted it. */
interface Identity {
  readonly info: AuthInfo
  readonly proven: Deferred<void>
}

const NO_TOKEN = new Uint8Array()

/** A server that sends no challenge has not seen the password. It does not say which of the two causes applies. */
const NO_SASL =
  'the server offers no SASL with DIGEST-MD5: it needs a JAAS file with users, and a current Apache ZooKeeper ' +
  'also needs fips-mode=false in zoo.cfg'

/** Authenticates each connection: first by SASL, then with each identity. */
export class Authentication {
  readonly #sasl: SaslCredentials | undefined
  readonly #random: Random
  readonly #identities: Identity[]
  readonly #saslProven = deferred()
  /** Identities without a reply. The replies to `auth` keep the order among themselves. */
  #proving: Identity[] = []
  /** The server's expected proof that it knows the password. `undefined` before the client's answer. */
  #expectedProof: string | undefined
  #noSasl: Error | undefined

  constructor(options: {
    readonly auth: readonly AuthInfo[]
    readonly sasl?: SaslCredentials | undefined
    readonly random: Random
  }) {
    this.#sasl = options.sasl
    this.#random = options.random
    this.#identities = options.auth.map(identityOf)
    this.#saslProven.promise.catch(() => {})
    const { sasl: credentials } = options
    if (credentials === undefined) this.#saslProven.resolve()
    else if (typeof credentials.username !== 'string' || typeof credentials.password !== 'string') {
      throw new UsageError('sasl has a username and a password, both strings')
    }
  }

  /** Resolves when a server has accepted everything. Rejects when a server refuses, or the session ends. */
  async proven(): Promise<void> {
    await this.#saslProven.promise
    await Promise.all(this.#identities.map(({ proven }) => proven.promise))
  }

  /** Begins on a new connection. Returns `false` if other requests must wait for SASL. */
  begin(connection: Connection): boolean {
    this.#proving = []
    this.#expectedProof = undefined
    if (this.#sasl === undefined) return true
    // An empty token asks the server for its challenge.
    connection.sendSpecial(SASL_XID, sasl, { token: NO_TOKEN })
    return false
  }

  /** Continues SASL. Returns `true` at the end. Throws if the authentication fails. */
  onSaslReply(connection: Connection, errorCode: number, reader: JuteReader): boolean {
    const token = errorCode === 0 ? (sasl.response.read(reader).token?.toString() ?? '') : ''
    if (this.#expectedProof === undefined && token === '') {
      this.#noSasl = Object.assign(new Error(NO_SASL), { code: 'NO_SASL' })
      throw this.#noSasl
    }
    if (errorCode !== 0) throw errorFromCode(errorCode, { operation: 'sasl' })
    if (this.#expectedProof !== undefined) {
      if (token !== this.#expectedProof) throw new Error('the server does not know the password itself')
      this.#saslProven.resolve()
      return true
    }
    const cnonce = Buffer.from(this.#random.bytes(16)).toString('hex')
    const answer = answerChallenge(token, this.#sasl!, cnonce)
    this.#expectedProof = answer.expectedProof
    connection.sendSpecial(SASL_XID, sasl, { token: Buffer.from(answer.token) })
    return false
  }

  /** Sends every identity. Call it right after SASL. */
  proveAll(connection: Connection): void {
    for (const identity of this.#identities) this.#prove(connection, identity)
  }

  /** Adds an identity for the present connection, if it is ready, and for each later one. */
  add(info: AuthInfo, connection: Connection | undefined): Promise<void> {
    const identity = identityOf(info)
    this.#identities.push(identity)
    if (connection !== undefined) this.#prove(connection, identity)
    return identity.proven.promise
  }

  #prove(connection: Connection, identity: Identity): void {
    const { scheme, auth } = identity.info
    connection.sendSpecial(SpecialXid.auth, authOperation, { type: 0, scheme, auth: toBytes(auth) })
    this.#proving.push(identity)
  }

  /** Throws if the server has refused the identity. */
  onAuthReply(errorCode: number): void {
    const identity = this.#proving.shift()
    if (errorCode === 0) return identity?.proven.resolve()
    const error = errorFromCode(errorCode, { operation: 'addAuth' })
    identity?.proven.reject(error)
    throw error
  }

  /** The error of each request after a server's refusal. */
  readonly refusal = (context: ErrorContext): AuthFailedError => {
    const cause = this.#noSasl
    if (cause === undefined) return new AuthFailedError(context)
    return Object.assign(new AuthFailedError({ ...context, cause }), { message: cause.message })
  }

  /** Rejects all unanswered identities. */
  end(errorOf: (context: ErrorContext) => ZooKeeperError): void {
    for (const { proven } of this.#identities) proven.reject(errorOf({ operation: 'addAuth' }))
    this.#saslProven.reject(errorOf({ operation: 'sasl' }))
  }
}

/** Throws `UsageError` for an invalid identity. The message contains no secrets. */
function identityOf(info: AuthInfo): Identity {
  const { scheme, auth } = info
  if (typeof scheme !== 'string' || !(typeof auth === 'string' || types.isUint8Array(auth))) {
    throw new UsageError('an identity has a scheme (a string) and an auth (a string or bytes)')
  }
  const proven = deferred()
  // `add` reports a refusal. For the identities of the options, only `connect` waits.
  proven.promise.catch(() => {})
  return { info, proven }
}
