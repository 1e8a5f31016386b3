// Random HTTP messages for the differential test and for fuzzing. All text is Latin-1.

import fc from 'fast-check'

export type Header = readonly [name: string, value: string]

export interface Reply {
  readonly interim: string
  readonly version: '1.0' | '1.1'
  readonly status: number
  readonly reason: string
  readonly headers: readonly Header[]
  readonly framing: 'length' | 'chunked' | 'close'
  /** The position of the framing header among the others. */
  readonly framingAt: number
  readonly chunks: readonly string[]
  readonly chunkExtension: string
  readonly trailer: string
}

const byteIn = (min: number, max: number): fc.Arbitrary<string> =>
  fc.integer({ min, max }).map(code => String.fromCharCode(code))

const value = fc
  .string({ unit: fc.oneof(byteIn(0x20, 0x7e), byteIn(0x80, 0xff), fc.constant('\t')), maxLength: 30 })
  .map(text => text.replace(/^[ \t]+|[ \t]+$/g, ''))

export const headers: fc.Arbitrary<Header[]> = fc.array(
  fc.tuple(
    fc.constantFrom(
      'Content-Disposition',
      'content-disposition',
      'Set-Cookie',
      'Cookie',
      'Location',
      'ETag',
      'x-A',
      'X_b',
      '__proto__',
    ),
    value,
  ),
  { maxLength: 6 },
)

/** No chunk is empty. Some look like framing, and some exceed a read. */
export const chunks: fc.Arbitrary<string[]> = fc.array(
  fc
    .tuple(
      fc.oneof(
        fc.string({ unit: byteIn(0, 0xff), minLength: 1 }),
        fc.constantFrom('0\r\n\r\n', 'HTTP/1.1 200 OK\r\n\r\n'),
      ),
      fc.constantFrom(1, 1, 1, 1, 300, 15_000),
    )
    .map(([text, times]) => text.repeat(times)),
  { maxLength: 4 },
)

export const reply: fc.Arbitrary<Reply> = fc.record({
  interim: fc.constantFrom(
    '',
    '',
    'HTTP/1.1 100 Continue\r\n\r\n',
    'HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n',
  ),
  version: fc.constantFrom('1.1', '1.1', '1.0'),
  status: fc.constantFrom(200, 200, 201, 204, 205, 206, 302, 304, 401, 413, 500, 599),
  reason: value,
  headers: fc
    .tuple(headers, fc.constantFrom(0, 0, 0, 19_000))
    .map(([list, bytes]): Header[] => (bytes === 0 ? list : [...list, ['Set-Cookie', 'c'.repeat(bytes)]])),
  framing: fc.constantFrom('length', 'chunked', 'close'),
  framingAt: fc.nat(6),
  chunks,
  chunkExtension: fc.constantFrom('', ';a=b'),
  trailer: fc.constantFrom('', 'X-Sum: 1\r\n'),
})

/** Cut positions, as fractions of a length. */
export const cuts: fc.Arbitrary<number[]> = fc.array(
  fc.nat(1_000).map(each => (each / 1_000) ** 3),
  { maxLength: 5 },
)

/** Returns pieces that are not empty. */
export function split(text: string, fractions: readonly number[]): string[] {
  const ends = [...fractions.map(each => Math.floor(each * text.length)), text.length].sort((a, b) => a - b)
  return ends.map((end, index) => text.slice(ends[index - 1] ?? 0, end)).filter(piece => piece !== '')
}

export function encodeReply(reply: Reply, method: string) {
  const { interim, version, status, reason, framing, chunks, chunkExtension, trailer } = reply
  const hasBody = method !== 'HEAD' && status !== 204 && status !== 304
  const content = chunks.join('')
  const headers = [...reply.headers]
  if (framing === 'length') headers.splice(reply.framingAt, 0, ['Content-Length', String(content.length)])
  if (framing === 'chunked') headers.splice(reply.framingAt, 0, ['Transfer-Encoding', 'chunked'])
  if (framing === 'close') headers.splice(reply.framingAt, 0, ['Connection', 'close'])
  const lines = headers.map(([name, text]) => `${name}: ${text}\r\n`).join('')
  const framed =
    framing === 'chunked'
      ? `${chunks.map(each => `${each.length.toString(16)}${chunkExtension}\r\n${each}\r\n`).join('')}0\r\n${trailer}\r\n`
      : content
  return {
    bytes: `${interim}HTTP/${version} ${status} ${reason}\r\n${lines}\r\n${hasBody ? framed : ''}`,
    headers: headers.flat(),
    body: hasBody ? content : '',
    endsAtClose: hasBody && framing === 'close',
  }
}
