import type { Socket } from 'node:net'
import type { HttpBindings } from '@hono/node-server'
import { actingAs, messageOf, type Clock, type Grant, type Logger } from '@conclave/core'
import { Hono, type Context } from 'hono'
import { identify, type AccessPolicy } from './access.ts'
import { auditRequest } from './audit.ts'
import { answerEarly } from './early-answer.ts'
import { withoutStepNames } from './figure-views.ts'
import { toLines } from './lines.ts'
import { servePage } from './page.ts'
import { HttpError, problemOf, type Problem } from './problem.ts'
import { RateLimit } from './rate-limit.ts'
import { readRequest } from './request.ts'
import type { Route } from './route.ts'
import { ANYBODY, authorize, mayReadData, needsToken } from './scopes.ts'

const STREAMS: ReadonlySet<string | null> = new Set(['text/event-stream', 'application/x-ndjson'])

export interface AppOptions {
  readonly routes: readonly Route[]
  readonly policy: AccessPolicy
  /** Whether a connection comes from the user of this process, or from root. */
  readonly isOwner: (socket: Socket) => Promise<boolean>
  /** Whether to refuse all requests that change something. */
  readonly readOnly: boolean
  readonly clock: Clock
  readonly logger: Logger
}

type Env = { Bindings: HttpBindings; Variables: { grant?: Grant; maySend?: boolean } }

/** Serves the routes below `/api/v1`. Every request must pass the rate limit, `identify` and `authorize`. */
export function createApp(options: AppOptions): Hono<Env> {
  const { routes, policy, clock, logger } = options
  const app = new Hono<Env>()
  const rates = new RateLimit()
  servePage(app as unknown as Hono<never>, policy)
  app.use(async (context, next) => {
    const address = context.env.incoming.socket.remoteAddress ?? ''
    if (!rates.take(address, clock.nowMs())) throw new HttpError(429, 'send fewer requests per second')
    await next()
    // Forbid MIME sniffing and cross-origin embedding of these responses.
    context.header('X-Content-Type-Options', 'nosniff')
    context.header('Cross-Origin-Resource-Policy', 'same-origin')
    // nginx would hold back events and outcomes until its buffer is full.
    if (STREAMS.has(context.res.headers.get('Content-Type'))) context.header('X-Accel-Buffering', 'no')
  })
  app.onError((error, context) => {
    const problem = problemFor(context.var.grant, error)
    if (problem.status === 500)
      logger.log('error', 'a request has failed', { path: context.req.path, reason: messageOf(error) })
    const headers = {
      'Content-Type': 'application/problem+json',
      ...(problem.status === 429 && { 'Retry-After': '1' }),
    }
    const refusal = new Response(JSON.stringify(problem), { status: problem.status, headers })
    // A client without the permission to write gets no time to send more.
    const isSending = context.var.maySend === true && !context.env.incoming.complete
    return isSending ? answerEarly(refusal, context.req.raw, clock) : refusal
  })
  for (const route of routes) {
    const path = `/api/v1${route.path.replace(/\{(\w+)\}/g, ':$1')}`
    app.on(route.method, path, async context => {
      const grant = needsToken(route) ? await admit(context, options) : ANYBODY
      return route.method === 'GET'
        ? answer(route, grant, context, options)
        : change(route, grant, context, options)
    })
  }
  app.all('*', async context => {
    const grant = await admit(context, options)
    const { method, path } = context.req
    if (method !== 'GET' && method !== 'HEAD')
      checkChange({ method: 'POST', path: '' }, grant, context, options)
    throw new HttpError(404, `there is no ${method} ${path}: see /api/v1/openapi.json`)
  })
  return app
}

async function admit(context: Context<Env>, { policy, isOwner }: AppOptions): Promise<Grant> {
  const { incoming, outgoing: response } = context.env
  const origin = { headers: context.req.header(), isOwner: () => isOwner(incoming.socket), response }
  const grant = await identify(policy, origin)
  context.set('grant', grant)
  return grant
}

function checkChange(
  route: Pick<Route, 'method' | 'path'>,
  grant: Grant,
  context: Context<Env>,
  { readOnly }: AppOptions,
): void {
  authorize(grant, route, { params: context.req.param(), query: [] })
  if (readOnly) throw new HttpError(403, 'this gateway is read-only (--read-only)')
  context.set('maySend', true)
}

/** Answers in the client's name, and logs the request whatever its outcome. */
async function change(
  route: Route,
  grant: Grant,
  context: Context<Env>,
  options: AppOptions,
): Promise<Response> {
  const request = {
    route,
    grant,
    url: context.req.url,
    address: context.env.incoming.socket.remoteAddress ?? '',
  }
  try {
    checkChange(route, grant, context, options)
    const response = await actingAs(grant.name, () => answer(route, grant, context, options))
    auditRequest(options.logger, { ...request, status: response.status })
    return response
  } catch (error) {
    auditRequest(options.logger, { ...request, status: problemOf(error).status })
    throw error
  }
}

async function answer(
  route: Route,
  grant: Grant,
  { req }: Context<Env>,
  { readOnly }: AppOptions,
): Promise<Response> {
  const { result, returns, status } = route
  const view = authorize(grant, route, { params: req.param(), query: new URL(req.url).searchParams.keys() })
  const parts = await readRequest(route, req.raw, req.param())
  const mayWrite = grant.scope === 'operate' && !readOnly
  const value = await route.handle({ ...parts, grant, mayWrite, signal: req.raw.signal })
  // This also removes fields that the API does not describe.
  const json = (): unknown => result!.parse(value)
  if (view !== undefined) {
    const headers = { 'Content-Type': 'application/json' }
    return new Response(withoutStepNames(JSON.stringify(view(json()))), { headers })
  }
  if (value instanceof Response) return value
  if (returns === 'application/x-ndjson') {
    const headers = { 'Content-Type': 'application/x-ndjson' }
    return new Response(toLines(value as AsyncIterable<unknown>, problemOf), { headers })
  }
  if (result === undefined || (route.mayBeEmpty === true && value === undefined))
    return new Response(null, { status: status ?? 204 })
  return Response.json(json(), { status: status ?? 200 })
}

/** An unexpected error can quote what the gateway has read. */
function problemFor(grant: Grant | undefined, error: unknown): Problem {
  const problem = problemOf(error)
  if (problem.status !== 500 || (grant !== undefined && mayReadData(grant))) return problem
  return { ...problem, detail: "the reason is in the gateway's log" }
}
