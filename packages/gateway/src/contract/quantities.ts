import { parseDuration, parseTime, parseWholeNumber } from '@conclave/core'
import { z } from 'zod'

// A query has only text, and so has a form. These schemas take a number, or text that people would write for it.

/** Programs in other languages print whole numbers as `5.0` or `1e+06`. */
const PRINTED_FLOAT = /^\s*[+-]?\d+(?:\.\d+)?(?:e\+?\d+)?\s*$/i

/** A whole number, also as text. */
export function whole(min?: number, max?: number): z.ZodType<number> {
  const number = z.int(unlessNumber('must be a whole number'))
  const bounded = min === undefined ? number : number.min(min)
  return z.preprocess(fromText(parseWholeNumber), max === undefined ? bounded : bounded.max(max))
}

/** Milliseconds, or a duration such as `30s` or `1h30m`. */
export function milliseconds(min: number, max?: number): z.ZodType<number> {
  const number = z.int(unlessNumber('must be milliseconds, or a duration such as 30s or 1h30m')).min(min)
  return z.preprocess(
    fromText(text => parseDuration(text, 'ms')),
    max === undefined ? number : number.max(max),
  )
}

/** An ISO 8601 time with a zone, or milliseconds since 1970. The zone of the server means nothing to a client. */
export function time(otherForms = ''): z.ZodType<string | number> {
  const error = `must be ${otherForms}a time with a zone, such as 2030-01-31T09:00:00Z, or milliseconds since 1970`
  const text = z.string({ error }).refine(value => parseTime(value, 'invalid') !== undefined, { error })
  return z.union([text, z.number()], { error })
}

/** Takes `null` as a missing option, because many languages write that for one. */
export function optional<Value>(schema: z.ZodType<Value>): z.ZodOptional<z.ZodType<Value | undefined>> {
  return z.preprocess(value => value ?? undefined, schema.optional()).optional()
}

/** A number out of range keeps the message that names the range. */
function unlessNumber(message: string): { error(issue: { readonly code?: string }): string | undefined } {
  return { error: ({ code }) => (code === 'invalid_type' ? message : undefined) }
}

function fromText(parse: (text: string) => number | undefined): (value: unknown) => unknown {
  return value => {
    if (typeof value !== 'string') return value
    return parse(value) ?? (PRINTED_FLOAT.test(value) ? Number(value) : value)
  }
}
