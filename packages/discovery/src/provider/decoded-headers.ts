// Both transports decompress a body, so its encoding and its length on the wire no longer describe it. A handler that returned
// a response with those headers would make its own client decompress plain text.

export const ENCODING_HEADERS: readonly string[] = ['content-encoding', 'content-length']

/** Bun and Deno have their own `fetch` and their own servers. */
export const IS_NODE: boolean =
  process.versions['bun'] === undefined && process.versions['deno'] === undefined

const [UNDICI_MAJOR = 0, UNDICI_MINOR = 0] = (process.versions['undici'] ?? '').split('.').map(Number)
const HAS_ZSTD = UNDICI_MAJOR > 7 || (UNDICI_MAJOR === 7 && UNDICI_MINOR >= 11)

/** `fetch` leaves a body as it is if one of its codings is not among these. */
const CODINGS_OF_FETCH = new Set(['gzip', 'x-gzip', 'deflate', 'br', ...(HAS_ZSTD ? ['zstd'] : [])])

/** Removes the encoding headers if `fetch` has decompressed the body. Returns the same object. */
export function withDecodedHeaders(response: Response): Response {
  if (!isDecoded(response)) return response
  // The headers are immutable. A new `Response` would lose the URL, and Node.js cancels the body once the original is collected.
  const headers = new Headers(response.headers)
  for (const name of ENCODING_HEADERS) headers.delete(name)
  const clone = response.clone.bind(response)
  return Object.defineProperties(response, {
    headers: { value: headers, configurable: true },
    clone: { value: () => withDecodedHeaders(clone()), configurable: true, writable: true },
  })
}

/** Only a response from the network has one of these types. A stub's response may still be compressed. */
function isDecoded(response: Response): boolean {
  if (!IS_NODE || (response.type !== 'basic' && response.type !== 'cors')) return false
  const codings = response.headers.get('content-encoding')?.toLowerCase().split(',')
  return codings?.every(coding => CODINGS_OF_FETCH.has(coding.trim())) === true && response.body !== null
}
