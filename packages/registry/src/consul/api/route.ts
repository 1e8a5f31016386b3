import type { Answer } from '../../http/http-protocol.ts'
import type { HttpRequest } from '../../http/request.ts'
import type { Filter } from '../filter/compile-filter.ts'
import type { Selectors } from '../filter/selectors.ts'

/** A request for a route. */
export interface Call {
  readonly request: HttpRequest
  readonly query: URLSearchParams
  /** The decoded rest of the path, which can contain slashes. */
  readonly name: string
  /** The parameter `filter`. A route with `selectors` must apply it. */
  readonly filter: Filter
}

export interface Route {
  readonly method: 'GET' | 'PUT' | 'DELETE'
  /** Below `/v1/`. A path that ends with `*` takes a name, and `nameIs` says what it names if it must not be empty. */
  readonly path: string
  readonly nameIs?: string
  /** The supported parameters, beside those that every route takes. */
  readonly parameters?: readonly string[]
  /** What `filter` can name. Without them, the route refuses that parameter. */
  readonly selectors?: Selectors
  answer(call: Call): Answer | Promise<Answer>
}
