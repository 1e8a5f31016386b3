import { reviseInstance, type CatalogInstance } from '@conclave/discovery'
import type { Answer, HttpProtocol } from '../http/http-protocol.ts'
import { Refusal } from '../http/refusal.ts'
import { decodePart, type HttpRequest } from '../http/request.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { EurekaAnswers, formatOf } from './eureka-answers.ts'
import { RecentChanges } from './eureka-delta.ts'
import { virtualAddressesOf } from './eureka-documents.ts'
import { extrasOf } from './eureka-extras.ts'
import { parseRegistration, withMetadata } from './eureka-registration.ts'
import { statusOf } from './eureka-status.ts'
import { beginOverride, endOverride, register } from './eureka-writes.ts'

/** Spring's prefix is `/eureka/`, and Netflix's `/eureka/v2/`. Spring doubles the slash if its URL ends with one. */
const PREFIX = /^\/eureka\/+(?:v2\/+)?/

interface Route {
  readonly method: string
  readonly pattern: RegExp
  /** The parameters that the route understands. Default none. */
  readonly parameters?: readonly string[] | 'any'
  /** Gets the decoded groups of the pattern. */
  readonly handle: (request: HttpRequest, first: string, second: string) => Answer | Promise<Answer>
}

/** Eureka's HTTP API. Its clients pass a token as the password in their URL. */
export class EurekaProtocol implements HttpProtocol {
  readonly #context: ProtocolContext
  readonly #answers = new EurekaAnswers()
  readonly #recent: RecentChanges
  readonly #off: () => void
  /** The first match counts. An id may contain slashes. */
  readonly #routes: readonly Route[] = [
    { method: 'GET', pattern: /^apps$/, parameters: ['regions'], handle: request => this.#all(request) },
    {
      method: 'GET',
      pattern: /^apps\/delta$/,
      parameters: ['regions'],
      handle: request => this.#delta(request),
    },
    { method: 'GET', pattern: /^apps\/([^/]+)$/, handle: (request, app) => this.#application(request, app) },
    {
      method: 'GET',
      pattern: /^apps\/([^/]+)\/(.+)$/,
      handle: (request, app, id) => this.#instance(request, app, id),
    },
    {
      method: 'GET',
      pattern: /^instances\/(.+)$/,
      handle: (request, id) => this.#instance(request, undefined, id),
    },
    {
      method: 'GET',
      pattern: /^(s?vips)\/(.+)$/,
      parameters: ['regions'],
      handle: (request, kind, name) => this.#virtual(request, kind, name),
    },
    { method: 'POST', pattern: /^apps\/([^/]+)$/, handle: (request, app) => this.#register(request, app) },
    this.#change('PUT', '/status', ['value', 'lastDirtyTimestamp'], (instance, query) =>
      beginOverride(this.#context.registry, instance, query),
    ),
    this.#change('DELETE', '/status', ['value', 'lastDirtyTimestamp'], (instance, query) =>
      endOverride(this.#context.registry, instance, query),
    ),
    this.#change('PUT', '/metadata', 'any', (instance, query) => this.#addMetadata(instance, query)),
    this.#change('PUT', '', ['status', 'overriddenstatus', 'lastDirtyTimestamp'], (instance, query) =>
      this.#renew(instance, query),
    ),
    this.#change('DELETE', '', [], instance => this.#context.registry.deregister(instance)),
  ]

  constructor(context: ProtocolContext) {
    this.#context = context
    this.#recent = new RecentChanges(context.clock.nowMs())
    this.#off = context.catalog.on('instance', change => this.#recent.record(change, context.clock.nowMs()))
  }

  async close(): Promise<void> {
    this.#off()
  }

  needs({ method }: HttpRequest): 'browse' | 'write' {
    return method === 'GET' ? 'browse' : 'write'
  }

  isHeartbeat({ method, path }: HttpRequest): boolean {
    return method === 'PUT' && !/\/(?:status|metadata)\/?$/.test(path)
  }

  handle(request: HttpRequest): Answer | Promise<Answer> {
    const { method, path, query } = request
    const rest = PREFIX.test(path) ? path.replace(PREFIX, '').replace(/\/$/, '') : ''
    const route = this.#routes.find(each => each.method === method && each.pattern.test(rest))
    if (route === undefined)
      throw new Refusal(
        404,
        `Conclave does not support ${method} ${path}: Eureka's API is below /eureka/apps`,
      )
    const { pattern, parameters = [], handle } = route
    const unknown = [...query].find(([name, value]) =>
      parameters === 'any' ? false : !parameters.includes(name) || (name === 'regions' && value !== ''),
    )
    if (unknown !== undefined)
      throw new Refusal(400, `Conclave does not support the parameter ${unknown[0]} here`)
    const [, first = '', second = ''] = pattern.exec(rest)!
    return handle(request, decodePart(first), decodePart(second))
  }

  #all(request: HttpRequest): Promise<Answer> {
    return this.#answers.registry(request, this.#context.catalog.current.services)
  }

  #delta(request: HttpRequest): Promise<Answer> {
    const { catalog, clock } = this.#context
    return this.#answers.delta(
      request,
      this.#recent.delta(catalog.current.services, clock.nowMs()),
      catalog.current,
    )
  }

  #application(request: HttpRequest, app: string): Answer | Promise<Answer> {
    const service = this.#context.catalog.service(app)
    if (service.instances.length === 0) return notFound(request, `the app ${app} has no instances`)
    return this.#answers.application(request, service)
  }

  #instance(request: HttpRequest, app: string | undefined, id: string): Answer | Promise<Answer> {
    const instance = this.#look(app, id)
    if (instance === undefined) return notFound(request, `there is no instance ${id}`)
    return this.#answers.instance(request, instance)
  }

  #virtual(request: HttpRequest, kind: string, address: string): Promise<Answer> {
    const field = kind === 'vips' ? 'vipAddress' : 'secureVipAddress'
    const isWanted = (instance: CatalogInstance): boolean =>
      virtualAddressesOf(instance, field).includes(address.toLowerCase())
    const applications = this.#context.catalog.current.services
      .map(({ name, instances }) => ({ name, instances: instances.filter(isWanted) }))
      .filter(({ instances }) => instances.length > 0)
    return this.#answers.registry(request, applications)
  }

  async #register(request: HttpRequest, app: string): Promise<Answer> {
    if (/xml/i.test(request.headers['content-type'] ?? ''))
      throw new Refusal(415, 'Conclave accepts a registration only as JSON')
    const registration = parseRegistration(app, await request.json())
    request.target = registration.description.id
    await register(this.#context.registry, registration)
    return { status: 204 }
  }

  /** A route that changes one instance. 404 makes a client register again. */
  #change(
    method: string,
    suffix: string,
    parameters: readonly string[] | 'any',
    change: (instance: CatalogInstance, query: URLSearchParams) => Promise<boolean>,
  ): Route {
    const handle: Route['handle'] = async (request, app, id) => {
      const instance = await this.#context.catalog.find(() => this.#look(app, id))
      if (instance !== undefined && (await change(instance, request.query))) return { status: 200 }
      return notFound(request, `the app ${app} has no current registration of ${id}`)
    }
    return { method, pattern: new RegExp(`^apps/([^/]+)/(.+)${suffix}$`), parameters, handle }
  }

  async #renew(instance: CatalogInstance, query: URLSearchParams): Promise<boolean> {
    // The client has a newer description than the registry.
    const isOutdated =
      Number(query.get('lastDirtyTimestamp')) > (extrasOf(instance)?.lastDirtyTimestamp ?? Infinity)
    // After an override has ended without a status, only a registration can tell the status.
    const isUnknown = statusOf(instance) === 'UNKNOWN'
    return !isOutdated && !isUnknown && this.#context.registry.renew(instance)
  }

  #addMetadata({ serviceName, id, address }: CatalogInstance, query: URLSearchParams): Promise<boolean> {
    const more = Object.fromEntries(query)
    const proposed = withMetadata({ serviceName, id, address }, more)
    return reviseInstance(
      this.#context.registry,
      proposed,
      stored => stored && { description: withMetadata(stored, more) },
    )
  }

  #look(app: string | undefined, id: string): CatalogInstance | undefined {
    const instances = this.#context.catalog.withId(id)
    return instances.find(
      ({ serviceName }) => app === undefined || serviceName.toLowerCase() === app.toLowerCase(),
    )
  }
}

/**
 * A refusal on which clients act. Java's clients parse a body as Eureka's JSON before they look at the status. After a
 * sentence, they would not register again.
 */
function notFound(request: HttpRequest, message: string): Answer {
  if (formatOf(request) === 'json') return { status: 404 }
  throw new Refusal(404, message)
}
