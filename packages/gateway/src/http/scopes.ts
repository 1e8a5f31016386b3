// What each scope of a token allows. The narrow scopes have lists of routes, so a new route is closed to them.

import type { Grant } from '@conclave/core'
import { FIGURE_VIEWS, type View } from './figure-views.ts'
import { HttpError } from './problem.ts'
import type { Route } from './route.ts'

type Operation = Pick<Route, 'method' | 'path'>

interface RequestParts {
  readonly params: Readonly<Record<string, string>>
  /** The names in the query. */
  readonly query: Iterable<string>
}

const WITHOUT_TOKEN: ReadonlySet<string> = new Set(['GET /health/live', 'GET /health/ready'])
const FOR_ALL_TOKENS: ReadonlySet<string> = new Set(['GET /access', 'GET /openapi.json'])
const ADDING: ReadonlySet<string> = new Set(['POST /queues/{name}/tasks', 'POST /queues/{name}/tasks/bulk'])

/** A filter by keys or by the texts of errors would let a client guess them. */
const FIGURE_PARAMETERS = [
  'waitMs',
  'spanMs',
  'state',
  'states',
  'queues',
  'task',
  'since',
  'until',
  'order',
  'after',
  'limit',
]

/** The client of a route that needs no token. */
export const ANYBODY: Grant = { name: '(anybody)', scope: 'add', queues: [] }

export function needsToken(route: Operation): boolean {
  return !WITHOUT_TOKEN.has(nameOf(route))
}

/** Whether the client may see inputs, results, logs, the texts of errors, and the data of znodes. */
export function mayReadData({ scope }: Grant): boolean {
  return scope === 'read' || scope === 'operate'
}

/** Throws `HttpError` unless the client may use the route. Returns the view to which its result must be reduced, if any. */
export function authorize(
  { scope, queues = [] }: Grant,
  route: Operation,
  { params, query }: RequestParts,
): View | undefined {
  const name = nameOf(route)
  if (scope === 'operate' || WITHOUT_TOKEN.has(name) || FOR_ALL_TOKENS.has(name)) return undefined
  if (scope === 'add') {
    if (ADDING.has(name) && queues.includes(params['name']!)) return undefined
    throw new HttpError(403, `this token may only add tasks to ${queues.map(each => `'${each}'`).join(', ')}`)
  }
  if (route.method !== 'GET') throw new HttpError(403, 'this token may only read')
  if (scope === 'read') return undefined
  const view = FIGURE_VIEWS.get(route.path)
  if (view === undefined)
    throw new HttpError(403, 'this token may only read figures, and no inputs, results, logs or other data')
  // An own id is a key, and often quotes the input. The status would tell whether a guess is right.
  if (route.path === '/tasks/{id}' && params['id']!.includes('/'))
    throw new HttpError(403, 'this token may only read figures, and may not use own ids')
  for (const parameter of query) {
    if (!FIGURE_PARAMETERS.includes(parameter))
      throw new HttpError(403, `this token may only read figures, and may not use '${parameter}'`)
  }
  return view === 'asAnswered' ? undefined : view
}

function nameOf({ method, path }: Operation): string {
  return `${method} ${path}`
}
