import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import {
  answerProbe,
  ConclaveError,
  bareTokenIn,
  isForLocalhost,
  isFromOtherSite,
  ListenError,
  messageOf,
  OwnerCheck,
  socketTableOf,
  type Endpoint,
  type Grant,
  type Probes,
} from '@conclave/core'
import type { ProtocolContext } from '../protocol-context.ts'
import type { Settings } from '../registry-options.ts'
import { auditRequest } from './audit.ts'
import type { Answer, HttpProtocol, Need } from './http-protocol.ts'
import { MissingTokens } from './missing-tokens.ts'
import { Refusal, statusOf } from './refusal.ts'
import { HttpRequest } from './request.ts'
import { WaitingRoom } from './waiting-room.ts'

const HOW_TO_SEND = "set it in your client, or send the header 'Authorization: Bearer <token>'"
/** The connections beyond those of waiting queries. */
const SPARE_CONNECTIONS = 4_096
/** Queries without a token wait apart, so that they cannot take the places of the others. */
const MAX_ANONYMOUS_WAITING = 1_024
/** Longer than the 30 s between two renewals of Eureka's clients, and than the 90 s for which Go keeps a connection. */
const KEEP_ALIVE_MS = 100_000
/** The time to send a request. It does not limit the wait for the answer. */
const REQUEST_TIMEOUT_MS = 30_000
/** A burst of blocking queries must not overflow the queue of new connections. */
const BACKLOG = 4_096

/** Serves one protocol on one port. An answer that needs no proof and no wait costs no promise. */
export class HttpShell {
  readonly #protocol: HttpProtocol
  readonly #context: ProtocolContext
  readonly #settings: Settings
  readonly #waiting: WaitingRoom
  readonly #anonymousWaiting: WaitingRoom
  readonly #missingTokens: MissingTokens
  readonly #server: Server
  readonly #probes: Probes = { isReady: () => this.#context.zk.state === 'connected' }
  /** A promise, because clients can connect while the check opens. */
  #ownerCheck: Promise<OwnerCheck | undefined> | undefined
  #admitsOwner = false
  /** The last `Host` that has named this machine. */
  #localHost: string | undefined = 'localhost'

  constructor(protocol: HttpProtocol, context: ProtocolContext, settings: Settings, waiting: WaitingRoom) {
    this.#protocol = protocol
    this.#context = context
    this.#settings = settings
    this.#waiting = waiting
    this.#anonymousWaiting = new WaitingRoom(
      context.clock,
      Math.min(settings.maxWaiting, MAX_ANONYMOUS_WAITING),
    )
    this.#missingTokens = new MissingTokens(context.logger, context.clock)
    const timeouts = { keepAliveTimeout: KEEP_ALIVE_MS, requestTimeout: REQUEST_TIMEOUT_MS }
    const serve = this.#serve.bind(this)
    this.#server =
      settings.access.certificate?.secure(tls => createSecureServer({ ...timeouts, ...tls }, serve)) ??
      createServer(timeouts, serve)
    this.#server.maxConnections = settings.maxWaiting + SPARE_CONNECTIONS
  }

  get admitsOwner(): boolean {
    return this.#admitsOwner
  }

  async listen(endpoint: Endpoint): Promise<Endpoint> {
    await new Promise<void>((resolve, reject) => {
      this.#server.on('error', error => reject(new ListenError(endpoint, error)))
      this.#server.listen({ ...endpoint, backlog: BACKLOG }, resolve)
    })
    const { address, port } = this.#server.address() as AddressInfo
    const table = this.#settings.access.policy.admitsOwner ? socketTableOf(process.platform) : undefined
    this.#ownerCheck = table && OwnerCheck.open(table, port, this.#context.logger)
    this.#admitsOwner = (await this.#ownerCheck) !== undefined
    return { host: address, port }
  }

  async close(): Promise<void> {
    const closed = new Promise(resolve => this.#server.close(resolve))
    this.#anonymousWaiting.close()
    // Queries that have just been woken send their answers.
    await setImmediate()
    this.#server.closeAllConnections()
    await closed
    await this.#protocol.close?.()
  }

  #serve(incoming: IncomingMessage, response: ServerResponse): void {
    if (answerProbe(this.#probes, incoming, response)) return
    const request = new HttpRequest(incoming, this.#settings.maxBodyBytes, this.#waiting)
    try {
      const need = this.#protocol.needs(request)
      const answer = this.#isOpen(request, need)
        ? this.#protocol.handle(request)
        : this.#admit(request, need, response)
      if (!(answer instanceof Promise)) return this.#send(response, answer)
      answer
        .then(found => this.#send(response, found))
        .catch((error: unknown) => this.#fail(request, response, error))
    } catch (error) {
      this.#fail(request, response, error)
    }
  }

  /** Proxies and monitoring run as other users, and DNS tells them the same without any proof. */
  #isOpen({ headers }: HttpRequest, need: Need): boolean {
    if (need !== 'browse' || this.#settings.access.policy.hasGivenToken || isFromOtherSite(headers))
      return false
    if (headers.host !== this.#localHost && !isForLocalhost(headers)) return false
    this.#localHost = headers.host
    return true
  }

  /** Without configured tokens, a wrong token counts as none. Clients often keep the credential of the registry that this one replaces. */
  #tokenOf(request: HttpRequest): string | undefined {
    const { access } = this.#settings
    const token = this.#protocol.tokenOf?.(request) ?? tokenIn(request.headers.authorization)
    if (token === undefined || access.policy.hasGivenToken) return token
    return access.grantOf(token) === undefined ? undefined : token
  }

  async #admit(request: HttpRequest, need: Need, response: ServerResponse): Promise<Answer> {
    const { socket } = response.req
    const { headers } = request
    const token = this.#tokenOf(request)
    const isOwner = async (): Promise<boolean> => (await this.#ownerCheck)?.isOwner(socket) ?? false
    const asking = { headers, token, isOwner, what: 'this registry', howToSend: HOW_TO_SEND }
    const found = await this.#settings.access.identify(asking, response)
    if (!('status' in found)) return this.#answer(request, need, found)
    if (token === undefined && found.status === 401) {
      this.#missingTokens.report(request)
      const answer = await this.#protocol.handleAnonymous?.(
        new HttpRequest(response.req, 0, this.#anonymousWaiting),
      )
      if (answer !== undefined) return answer
    }
    throw new Refusal(found.status, found.message)
  }

  async #answer(request: HttpRequest, need: Need, grant: Grant): Promise<Answer> {
    const isAudited = need === 'write' && this.#protocol.isHeartbeat?.(request) !== true
    try {
      this.#authorize(grant, need)
      const answer = await this.#protocol.handle(request)
      if (isAudited) auditRequest(this.#context.logger, request, grant, answer.status)
      return answer
    } catch (error) {
      if (isAudited) auditRequest(this.#context.logger, request, grant, statusOf(error))
      throw error
    }
  }

  /** Instances and keys are data of znodes, so the narrow scopes get nothing here. */
  #authorize({ scope }: Grant, need: Need): void {
    if (scope !== 'read' && scope !== 'operate')
      throw new Refusal(403, `the registry needs a token with the scope 'read' or 'operate', not '${scope}'`)
    if (need !== 'write') return
    if (scope === 'read') throw new Refusal(403, 'this token may only read')
    if (this.#settings.readOnly) throw new Refusal(403, 'this registry is read-only (--read-only)')
  }

  #fail({ path }: HttpRequest, response: ServerResponse, error: unknown): void {
    const status = statusOf(error)
    const isUnsure = error instanceof ConclaveError && error.outcome === 'unknown'
    const message = `${messageOf(error)}${isUnsure ? '; the change may have been made' : ''}`
    if (status === 500 && !(error instanceof Refusal))
      this.#context.logger.log('error', 'a request has failed', { path, reason: message })
    if (response.headersSent) return void response.destroy()
    this.#send(response, this.#protocol.refuse?.(status, message) ?? plainRefusal(status, message))
  }

  #send(response: ServerResponse, { status, headers, body = '' }: Answer): void {
    const { catalog } = this.#context
    const list = ['X-Content-Type-Options', 'nosniff']
    for (const name in headers) list.push(name, headers[name]!)
    if (status !== 204) list.push('Content-Length', String(Buffer.byteLength(body)))
    if (catalog.isStale) list.push('X-Conclave-Stale-Ms', String(Math.round(catalog.staleForMs)))
    response.writeHead(status, list).end(body)
  }
}

function plainRefusal(status: number, message: string): Answer {
  // Some clients send the password of their URL only after this challenge.
  const challenge = status === 401 && { 'WWW-Authenticate': 'Basic realm="conclave"' }
  return { status, headers: { 'Content-Type': 'text/plain; charset=utf-8', ...challenge }, body: message }
}

function tokenIn(authorization: string = ''): string | undefined {
  const [, scheme, value] = /^(Bearer|Basic) (.+)$/i.exec(authorization) ?? []
  if (scheme?.toLowerCase() !== 'basic') return value ?? bareTokenIn(authorization)
  const credentials = Buffer.from(value!, 'base64').toString()
  return credentials.slice(credentials.indexOf(':') + 1)
}
