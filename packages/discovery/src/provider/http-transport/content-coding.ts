// Decompresses a response body as `fetch` does.

import { pipeline, Readable, type Transform } from 'node:stream'

type Zlib = typeof import('node:zlib') & { readonly createZstdDecompress?: () => Transform }
type CreateDecoder = (firstByte: number) => Transform

/** The limit of `fetch`. Each further coding multiplies the work that a small body can cause. */
export const MAX_CODINGS = 5

/** Returns the body itself if a coding is unknown. Throws if there are too many codings. */
export function decodedBodyOf(body: Readable, contentEncoding: string): Readable {
  const codings = contentEncoding.toLowerCase().split(',')
  if (codings.length > MAX_CODINGS)
    throw new Error(
      `the response has ${codings.length} content encodings, but at most ${MAX_CODINGS} are allowed`,
    )
  const decoders = codings.map(coding => decoderOf(coding.trim()))
  if (!decoders.every(decoder => decoder !== undefined)) return body
  return Readable.from(decoders.reduceRight<AsyncIterable<Buffer>>(decode, body), { objectMode: false })
}

/** Like browsers, the decoders accept a truncated end, and deflate without its zlib header. */
function decoderOf(coding: string): CreateDecoder | undefined {
  const zlib: Zlib = process.getBuiltinModule('node:zlib')
  const { Z_SYNC_FLUSH, BROTLI_OPERATION_FLUSH } = zlib.constants
  const lenient = (flush: number): object => ({ flush, finishFlush: flush })
  switch (coding) {
    case 'gzip':
    case 'x-gzip':
      return () => zlib.createGunzip(lenient(Z_SYNC_FLUSH))
    case 'deflate':
      return firstByte =>
        ((firstByte & 0x0f) === 8 ? zlib.createInflate : zlib.createInflateRaw)(lenient(Z_SYNC_FLUSH))
    case 'br':
      return () => zlib.createBrotliDecompress(lenient(BROTLI_OPERATION_FLUSH))
    case 'zstd':
      return zlib.createZstdDecompress && (() => zlib.createZstdDecompress!())
    default:
      return undefined
  }
}

async function* decode(source: AsyncIterable<Buffer>, createDecoder: CreateDecoder): AsyncIterable<Buffer> {
  const chunks = source[Symbol.asyncIterator]()
  const first = await chunks.next()
  if (first.done === true) return
  const decoder = createDecoder(first.value[0]!)
  decoder.write(first.value)
  // The pipeline destroys the decoder with any error, so the loop over the decoder throws that error.
  yield* pipeline({ [Symbol.asyncIterator]: () => chunks }, decoder, () => {})
}
