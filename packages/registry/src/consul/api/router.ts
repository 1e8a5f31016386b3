import type { Answer } from '../../http/http-protocol.ts'
import { Refusal } from '../../http/refusal.ts'
import { decodePart, type HttpRequest } from '../../http/request.ts'
import { compileFilter } from '../filter/compile-filter.ts'
import type { Route } from './route.ts'

const PREFIX = '/v1/'

/** Clients send these to any endpoint. `pretty`, `cached` and `near`, which only sorts, change no answer. */
const COMMON_PARAMETERS = ['dc', 'token', 'pretty', 'stale', 'consistent', 'cached', 'near', 'index', 'wait']

/** Parameters of unsupported features, and the values that do not use the feature. */
const UNUSED_VALUES: ReadonlyMap<string, readonly string[]> = new Map([
  ['ns', ['', 'default']],
  ['partition', ['', 'default']],
  ['filter', ['']],
  ['peer', ['']],
])

interface Entry {
  readonly route: Route
  readonly start: string
  readonly takesName: boolean
  readonly parameters: ReadonlySet<string>
}

/** Finds the route of a request. It refuses what the route does not support, because ignoring it would give a wrong answer. */
export class Router {
  readonly #entries: readonly Entry[]
  readonly #datacenter: string

  /** The first route that matches wins. */
  constructor(routes: readonly Route[], datacenter: string) {
    this.#datacenter = datacenter
    this.#entries = routes.map(route => ({
      route,
      start: PREFIX + route.path.replace(/\*$/, ''),
      takesName: route.path.endsWith('*'),
      parameters: new Set([
        ...COMMON_PARAMETERS,
        ...(route.parameters ?? []),
        ...(route.selectors ? ['filter'] : []),
      ]),
    }))
  }

  answer(request: HttpRequest): Answer | Promise<Answer> {
    const { route, start, parameters } = this.#find(request)
    const { query } = request
    query.forEach((value, parameter) => {
      if (parameter === 'dc') this.#checkDatacenter(value)
      if (parameters.has(parameter) || UNUSED_VALUES.get(parameter)?.includes(value) === true) return
      throw new Refusal(
        400,
        `Conclave does not support the parameter "${parameter}" of ${route.method} ${start}`,
      )
    })
    const name = decodePart(request.path.slice(start.length))
    if (name === '' && route.nameIs !== undefined) throw new Refusal(400, `Missing ${route.nameIs}`)
    const [text = '', second] = query.getAll('filter').filter(each => each !== '')
    if (second !== undefined) throw new Refusal(400, 'A query can have only one filter: join them with "and"')
    return route.answer({ request, query, name, filter: compileFilter(text, route.selectors ?? {}) })
  }

  #find({ method, path }: HttpRequest): Entry {
    let isKnownPath = false
    for (const entry of this.#entries) {
      if (entry.takesName ? !path.startsWith(entry.start) : path !== entry.start) continue
      if (entry.route.method === method) return entry
      isKnownPath = true
    }
    if (isKnownPath) throw new Refusal(405, `method ${method} not allowed`)
    // Clients take a 404 for an empty result.
    throw new Refusal(501, `Conclave does not support Consul's endpoint ${path}`)
  }

  #checkDatacenter(name: string): void {
    if (name === '' || name === this.#datacenter) return
    throw new Refusal(500, `No path to datacenter "${name}": this is "${this.#datacenter}"`)
  }
}
