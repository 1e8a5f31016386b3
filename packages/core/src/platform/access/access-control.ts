import type { ServerResponse } from 'node:http'
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { checkOptions } from '../../check-options.ts'
import { UsageError } from '../../errors.ts'
import { silentLogger, type Logger } from '../../logger.ts'
import { logAudit } from '../audit.ts'
import {
  accessLevelOf,
  decideAccess,
  isFromOtherSite,
  tokenPolicyOf,
  type AccessRefusal,
  type AccessRequest,
  type TokenPolicy,
  type Tokens,
} from './access-policy.ts'
import { FollowedFiles } from './followed-files.ts'
import { ServerCertificate, type TlsFiles } from './server-certificate.ts'
import { hashOfEntry, hashOfToken, parseTokenFile, weaknessOf, type Grant } from './token-file.ts'

interface AccessOptions {
  readonly tokens?: Tokens | undefined
  readonly tokensFile?: string | undefined
  readonly admitOwner?: boolean | undefined
  readonly tls?: TlsFiles | undefined
}

/** No name in a file has brackets. */
const OWNER: Grant = { name: '(owner)', scope: 'operate', isUnnamed: true }
const UNNAMED = {
  read: { name: '(read token)', scope: 'read', isUnnamed: true },
  write: { name: '(write token)', scope: 'operate', isUnnamed: true },
} as const

/** The tokens and the certificate of an HTTP interface. Both follow their files. @internal */
export class AccessControl {
  /** The rules for requests that have no token of the file. */
  readonly policy: TokenPolicy
  /** Absent without TLS. */
  readonly certificate: ServerCertificate | undefined
  readonly #file: FollowedFiles | undefined
  /** By the hash of the token, so the time of a lookup reveals nothing about a token. */
  #grants: ReadonlyMap<string, Grant> = new Map()
  /** The unfinished responses of each token of the file. */
  readonly #responses = new WeakMap<Grant, Set<ServerResponse>>()
  #logger = silentLogger

  /** Throws `UsageError`. */
  constructor({ tokens = {}, tokensFile, admitOwner, tls }: AccessOptions) {
    checkOptions('tokens', tokens, { read: true, write: true })
    const policy = tokenPolicyOf(tokens, tokensFile === undefined ? admitOwner : (admitOwner ?? false))
    this.policy = tokensFile === undefined ? policy : { ...policy, hasGivenToken: true }
    const problem = policy.hasGivenToken ? problemOf(policy.tokens) : undefined
    if (problem !== undefined) throw new UsageError(`${problem}; 'openssl rand -hex 24' makes a strong token`)
    this.certificate = tls === undefined ? undefined : new ServerCertificate(tls)
    if (tokensFile === undefined) return
    if (typeof tokensFile !== 'string') throw new UsageError('tokensFile must be a path')
    this.#file = new FollowedFiles([resolve(tokensFile)], ([bytes]) => this.#load(bytes!, tokensFile))
  }

  /** Begins to follow the files. */
  start(logger: Logger): void {
    this.#logger = logger
    this.certificate?.follow(logger)
    this.#file?.follow(
      () => {},
      reason => logger.log('error', 'the previous tokens stay valid', { reason }),
    )
  }

  /** Stops following the files. */
  close(): void {
    this.#file?.close()
    this.certificate?.close()
  }

  /** Returns `undefined` for a wrong token. */
  grantOf(token: string): Grant | undefined {
    const level = accessLevelOf(token, this.policy.tokens)
    if (level !== undefined) return UNNAMED[level]
    if (this.#file === undefined) return undefined
    const hash = hashOfToken(token)
    // A script may use a token right after it has added it.
    if (!this.#grants.has(hash)) this.#file.refresh()
    const grant = this.#grants.get(hash)
    // A hash hides a weak token, such as an empty one, until somebody sends it.
    return grant !== undefined && weaknessOf(token) === undefined ? grant : undefined
  }

  /** Finds out who sends a request. The revocation of its token destroys `response`. */
  async identify(request: AccessRequest, response?: ServerResponse): Promise<Grant | AccessRefusal> {
    const { token, headers } = request
    const grant = token === undefined || isFromOtherSite(headers) ? undefined : this.grantOf(token)
    if (grant === undefined) {
      const decision = await decideAccess(this.policy, request, 'read')
      return typeof decision === 'string' ? OWNER : decision
    }
    const responses = this.#responses.get(grant)
    if (responses !== undefined && response?.destroyed === false)
      responses.add(response.once('close', () => responses.delete(response)))
    return grant
  }

  /** A token whose entry has changed counts as revoked, and as a new token. */
  #load(bytes: Buffer, path: string): void {
    const grants = new Map<string, Grant>()
    for (const entry of parseTokenFile(bytes, path)) {
      const { name, scope, queues } = entry
      const hash = hashOfEntry(entry)
      if (Object.values(this.policy.tokens).some(token => token !== undefined && hashOfToken(token) === hash))
        throw new UsageError(`the token '${name}' of ${path} equals the read token or the write token`)
      const [grant, old] = [{ name, scope, queues }, this.#grants.get(hash)]
      grants.set(hash, isDeepStrictEqual(old, grant) ? old! : grant)
    }
    const previous = this.#grants
    this.#grants = grants
    const audit = (action: string, { name, scope }: Grant): void =>
      logAudit(this.#logger, { by: '(file of tokens)', action, subject: name, scope })
    for (const [hash, grant] of previous) {
      if (grants.get(hash) === grant) continue
      for (const response of this.#responses.get(grant)!) response.destroy()
      audit('token.revoke', grant)
    }
    for (const [hash, grant] of grants) {
      if (previous.get(hash) === grant) continue
      this.#responses.set(grant, new Set())
      audit('token.add', grant)
    }
  }
}

function problemOf({ read, write }: Tokens): string | undefined {
  if (read === write) return 'the read token equals the write token, so every reader may change everything'
  for (const [kind, token] of Object.entries({ write, read })) {
    const weakness = token === undefined ? undefined : weaknessOf(token)
    if (weakness !== undefined) return `the ${kind} token is weak: ${weakness}`
  }
  return undefined
}
