import { isRecord, parseJsonText, readText, unknownOptionError } from '@conclave/core'
import { z } from 'zod'
import { describeIssue, withoutImpliedBounds } from './describe-issue.ts'
import { HttpError } from './problem.ts'
import type { RequestSchemas, Route, ValidRequest } from './route.ts'

/** Names the body in errors. */
export const BODY = 'the body'

/** A body with JSON is read whole. The data of any znode fit, even if each byte needs an escape. */
const MAX_JSON_BYTES = 8 * 2 ** 20

/** A list of thousands of tasks may have the same mistake in each. */
const MAX_ISSUES = 10

type Parts = Pick<ValidRequest<RequestSchemas>, 'params' | 'query' | 'body' | 'chunks'>

/** Checks a request against the schemas of its route. `params` are the decoded parts of its path. */
export async function readRequest(
  route: Route,
  request: Request,
  params: Readonly<Record<string, string>>,
): Promise<Parts> {
  const schemas: RequestSchemas = route.request ?? {}
  const operation = `${route.method} ${route.path}`
  const url = new URL(request.url)
  refuseInvalidEscapes(url)
  const query = queryOf(url)
  refuseUnknown(`the query of ${operation}`, query, schemas.query)
  const chunks = chunksOf(request)
  const parts = { params: parse(schemas.params, params), query: parse(schemas.query, query), chunks }
  if (schemas.body === undefined) return { ...parts, body: undefined } as Parts
  const text = await readText(chunks, BODY, { maxBytes: MAX_JSON_BYTES })
  const body = text === '' && schemas.body instanceof z.ZodOptional ? undefined : parseJsonText(text, BODY)
  if (schemas.body instanceof z.ZodObject && isRecord(body)) {
    const isEcho = route.takesBack?.safeParse(body).success === true
    refuseUnknown(
      `${BODY} of ${operation}`,
      body,
      isEcho ? route.takesBack!.extend(schemas.body.shape) : schemas.body,
    )
  }
  return { ...parts, body: parse(schemas.body, body) } as Parts
}

/** For a route that takes no body, and would destroy tasks if it ignored a filter or a dry run. `fields` matches such a body. */
export async function refuseBody(
  chunks: AsyncIterable<Uint8Array>,
  fields: RegExp,
  advice: string,
): Promise<void> {
  if (fields.test(await readText(chunks, BODY, { maxBytes: MAX_JSON_BYTES })))
    throw new HttpError(400, `this request takes no body; ${advice}`)
}

/** Cancelling the body would end the connection before the client has the answer. */
async function* chunksOf({ body }: Request): AsyncGenerator<Uint8Array> {
  if (body !== null) yield* body.values({ preventCancel: true })
}

/** The usual decoders keep such an escape as text, or replace it by U+FFFD. */
function refuseInvalidEscapes({ pathname, search }: URL): void {
  for (const [escapes] of `${pathname}${search}`.matchAll(/(?:%[\da-f]{2})+/gi)) {
    try {
      decodeURIComponent(escapes)
    } catch {
      throw new HttpError(400, `${escapes} in the address is not UTF-8; write a percent sign as %25`)
    }
  }
}

function queryOf({ searchParams }: URL): Readonly<Record<string, string>> {
  const query = new Map<string, string>()
  for (const [name, value] of searchParams) {
    if ((query.get(name) ?? value) !== value)
      throw new HttpError(400, `the query has two values for '${name}'`)
    query.set(name, value)
  }
  return Object.fromEntries(query)
}

function refuseUnknown(place: string, given: object, schema: z.ZodObject | undefined): void {
  const known = Object.keys(schema?.shape ?? {})
  const unknown = Object.keys(given).find(name => !known.includes(name))
  if (unknown !== undefined) throw unknownOptionError(place, unknown, known)
}

/** The error names the wrong parameters, in one line. */
function parse(schema: z.ZodType | undefined, given: unknown): unknown {
  const parsed = schema?.safeParse(given, { error: describeIssue })
  if (parsed?.success !== false) return parsed?.data
  const issues = withoutImpliedBounds(parsed.error.issues).map(
    ({ path, message }) => `${path.join('.') || 'body'}: ${message}`,
  )
  throw new HttpError(400, issues.slice(0, MAX_ISSUES).join('; '))
}
