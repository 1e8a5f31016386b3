// Decides which requests `node:http` can send exactly as `fetch` would. All others go through `fetch`, including every
// invalid request, so the errors for those stay the same.

import { types } from 'node:util'
import { isHeaderRecord } from '../request-options.ts'

export interface PlainRequest {
  readonly method: string
  /** The caller's headers and the body's type, with names in lower case. */
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Uint8Array | undefined
  readonly redirect: 'follow' | 'manual' | 'error'
}

const OPTIONS = new Set(['method', 'headers', 'body', 'redirect', 'signal'])
const REDIRECT_MODES = new Set(['follow', 'manual', 'error'])
/** `fetch` converts these methods to upper case, but not PATCH. */
const METHOD = /^(?:GET|HEAD|POST|PUT|DELETE|OPTIONS)$/i

/** `fetch` refuses or replaces these headers, or adds others because of them. */
const SPECIAL_HEADERS = new Set([
  '__proto__',
  'connection',
  'content-length',
  'expect',
  'host',
  'if-match',
  'if-modified-since',
  'if-none-match',
  'if-range',
  'if-unmodified-since',
  'keep-alive',
  'range',
  'sec-fetch-mode',
  'set-cookie',
  'transfer-encoding',
  'upgrade',
])
const HEADER_NAME = /^[\w!#$%&'*+.^`|~-]+$/
/** Only ASCII, because `node:http` writes the headers in the encoding of a text body. */
const HEADER_VALUE = /^[\t -~]*$/

/** The ports from 1024 that the Fetch standard blocks. It also blocks many lower ports. */
const BLOCKED_HIGH_PORTS = new Set([
  1719, 1720, 1723, 2049, 3659, 4045, 4190, 5060, 5061, 6000, 6566, 6665, 6666, 6667, 6668, 6669, 6679, 6697,
  10080,
])

/** Returns `undefined` if the request needs `fetch`. */
export function plainRequestOf(init: RequestInit): PlainRequest | undefined {
  for (const name in init)
    if (!OPTIONS.has(name) && init[name as keyof RequestInit] !== undefined) return undefined
  const { method: givenMethod = 'GET', redirect = 'follow', body: givenBody = null } = init
  if (typeof givenMethod !== 'string' || !REDIRECT_MODES.has(redirect)) return undefined
  if (givenMethod !== 'PATCH' && !METHOD.test(givenMethod)) return undefined
  const method = givenMethod.toUpperCase()
  const headers = plainHeadersOf(init.headers)
  if (headers === undefined) return undefined
  if (givenBody === null) return { method, headers, body: undefined, redirect }
  const content = contentOf(givenBody)
  if (content === undefined || method === 'GET' || method === 'HEAD') return undefined
  if (content.type !== undefined) headers['content-type'] ??= content.type
  return { method, headers, body: content.body, redirect }
}

/** Whether `fetch` would certainly connect to this URL. */
export function isPlainUrl({ protocol, port, username, password }: URL): boolean {
  if ((protocol !== 'http:' && protocol !== 'https:') || username !== '' || password !== '') return false
  return port === '' || (Number(port) >= 1024 && !BLOCKED_HIGH_PORTS.has(Number(port)))
}

function plainHeadersOf(given: unknown): Record<string, string> | undefined {
  const headers: Record<string, string> = {}
  if (given === undefined) return headers
  const pairs = pairsOf(given)
  if (pairs === undefined) return undefined
  for (const pair of pairs) {
    if (!Array.isArray(pair) || pair.length !== 2) return undefined
    const [givenName, value] = pair as unknown[]
    if (typeof givenName !== 'string' || !HEADER_NAME.test(givenName)) return undefined
    if (typeof value !== 'string' || !HEADER_VALUE.test(value)) return undefined
    const name = givenName.toLowerCase()
    if (SPECIAL_HEADERS.has(name) || Object.hasOwn(headers, name)) return undefined
    headers[name] = value.trim()
  }
  return headers
}

function pairsOf(headers: unknown): Iterable<unknown> | undefined {
  if (isHeaderRecord(headers))
    return Object.getOwnPropertySymbols(headers).length === 0 ? Object.entries(headers) : undefined
  return Array.isArray(headers) || types.isMap(headers) || headers instanceof Headers ? headers : undefined
}

function contentOf(
  body: unknown,
): { readonly body: string | Uint8Array; readonly type?: string } | undefined {
  if (typeof body === 'string') return { body, type: 'text/plain;charset=UTF-8' }
  if (types.isUint8Array(body)) return { body }
  if (types.isArrayBuffer(body)) return { body: new Uint8Array(body) }
  if (!(body instanceof URLSearchParams)) return undefined
  return { body: body.toString(), type: 'application/x-www-form-urlencoded;charset=UTF-8' }
}
