import type { Grant } from '@conclave/core'
import type { z } from 'zod'

/** The schemas of what a request contains. */
export interface RequestSchemas {
  readonly params?: z.ZodObject
  readonly query?: z.ZodObject
  readonly body?: z.ZodType
}

/** A request that fits its schemas. */
export interface ValidRequest<Schemas extends RequestSchemas> {
  readonly params: Parsed<Schemas['params']>
  readonly query: Parsed<Schemas['query']>
  readonly body: Parsed<Schemas['body']>
  /** The bytes of the body, if it has no schema. */
  readonly chunks: AsyncIterable<Uint8Array>
  /** Who the client is. `scopes.ts` has checked that it may use the route. */
  readonly grant: Grant
  /** Whether the client may also send requests that change something. */
  readonly mayWrite: boolean
  /** Aborts when the client has gone. */
  readonly signal: AbortSignal
}

type Parsed<Schema> = Schema extends z.ZodType ? z.infer<Schema> : undefined

/** One operation of the API. The OpenAPI document is generated from these definitions. */
export interface Route<Schemas extends RequestSchemas = RequestSchemas> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  /** Below `/api/v1`. Parameters are in braces: `/jobs/{id}`. */
  readonly path: string
  readonly summary: string
  readonly request?: Schemas
  /** A result that clients may edit and send back as the body. Its further fields are no unknown options. */
  readonly takesBack?: z.ZodObject
  /** Whether the body is a stream of JSON values, one per line. */
  readonly takesLines?: boolean
  /** The schema of the result, or of each line if the result is a stream. */
  readonly result?: z.ZodType
  /** Whether the route may also answer 204, without its result. */
  readonly mayBeEmpty?: boolean
  /** The type of the answer. Default JSON. `application/x-ndjson` is a stream of JSON values, one per line. */
  readonly returns?: 'application/json' | 'application/x-ndjson' | 'text/event-stream' | 'text/plain'
  /** Default 200, or 204 without a result. */
  readonly status?: 200 | 201 | 202 | 204
  /** Returns the result, or an `AsyncIterable` of results for a stream of lines, or a whole `Response`. */
  handle(call: ValidRequest<Schemas>): unknown
}

/** Infers the types of the request from its schemas. */
export function route<Schemas extends RequestSchemas>(definition: Route<Schemas>): Route {
  return definition as unknown as Route
}
