// `fetch` reads its options once, at the call. A service sends them later and perhaps repeatedly, so it needs a snapshot.

import { types } from 'node:util'

/** `fetch` also reads these from the prototype, which is where a `Request` has them. */
const MEMBERS = [
  'body',
  'cache',
  'credentials',
  'dispatcher',
  'duplex',
  'headers',
  'integrity',
  'keepalive',
  'method',
  'mode',
  'priority',
  'redirect',
  'referrer',
  'referrerPolicy',
  'signal',
  'window',
]

/** Returns a copy with the options as own properties. */
export function membersOf<Init extends RequestInit>(given: Init): Init {
  const init = { ...given } as Record<string, unknown>
  for (const name of MEMBERS) {
    if (name in init) continue
    const value = (given as Record<string, unknown>)[name]
    if (value !== undefined) init[name] = value
  }
  return init as Init
}

/** Replaces the headers and the body with copies. They keep their form, because a custom `fetch` may rely on it. */
export function snapshotContent(options: RequestInit): void {
  const init = options as Record<string, unknown>
  if (isObject(init['headers'])) init['headers'] = copyHeaders(init['headers'])
  if (isObject(init['body'])) init['body'] = copyBody(init['body'])
}

/** `name` must be in lower case. */
export function hasHeader(headers: RequestInit['headers'], name: string): boolean {
  if (headers === undefined) return false
  if (!isHeaderRecord(headers)) return new Headers(headers).has(name)
  return Object.keys(headers).some(each => each.toLowerCase() === name)
}

export function isHeaderRecord(headers: unknown): headers is Readonly<Record<string, unknown>> {
  return isObject(headers) && !(Symbol.iterator in headers)
}

export function isStream(body: unknown): boolean {
  return isObject(body) && Symbol.asyncIterator in body
}

function copyHeaders(headers: object): object {
  if (!(Symbol.iterator in headers)) return { ...headers }
  if (headers instanceof Headers) return new Headers(headers)
  if (types.isMap(headers)) return new Map(headers)
  // An iterator yields its pairs only once.
  if (Array.isArray(headers) || 'next' in headers)
    return Array.from(headers as Iterable<unknown>, pair => (Array.isArray(pair) ? pair.slice() : pair))
  return headers
}

function copyBody(body: object): object {
  if (Buffer.isBuffer(body)) return Buffer.from(body)
  if (ArrayBuffer.isView(body)) return new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice()
  if (types.isArrayBuffer(body)) return body.slice(0)
  if (body instanceof URLSearchParams) return new URLSearchParams(body)
  if (!(body instanceof FormData)) return body
  const form = new FormData()
  for (const [name, value] of body) form.append(name, value)
  return form
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}
