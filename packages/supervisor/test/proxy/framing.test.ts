// @module-tag ci
// Fuzzes the port's own framing code. `CONCLAVE_SEED` repeats a run, and `CONCLAVE_SEEDS` sets the number of inputs.

import fc from 'fast-check'
import { expect, test } from 'vitest'
import { FrameTracker } from '../../src/proxy/frame-tracker.ts'
import { Llhttp } from '../../src/proxy/llhttp.ts'
import { MAX_LINE_BYTES, PlainScanner } from '../../src/proxy/plain-scanner.ts'
import { ResponseParser, type ResponseHead } from '../../src/proxy/response-parser.ts'
import { MAX_INPUT_BYTES } from '../../src/proxy/scanner.ts'
import { cuts, encodeReply, reply, split } from './messages.ts'

const RUNS = { numRuns: Number(process.env['CONCLAVE_SEEDS'] ?? 500) }
const methods = fc.constantFrom('GET', 'GET', 'HEAD')

/** Feeds the pieces as a connection would, up to the end of the response or a failure. */
function parse(parser: ResponseParser, method: string, pieces: readonly string[]) {
  let head: ResponseHead | undefined
  let [body, used] = ['', 0]
  parser.expectResponseTo(method)
  for (const piece of pieces)
    for (let at = 0; at < piece.length; at += MAX_INPUT_BYTES) {
      const bytes = Buffer.from(piece.slice(at, at + MAX_INPUT_BYTES), 'latin1')
      const part = parser.parse(bytes)
      head ??= part.head
      body += part.body
      used += bytes.length - part.surplusBytes
      if (part.failure !== undefined) return { head, body, end: 'failure' }
      if (part.isComplete) return { head, body, end: used }
    }
  return { head, body, end: parser.endsAtClose ? 'close' : 'missing' }
}

const llhttp = new Llhttp()
const SCANNERS = { llhttp: () => llhttp.createScanner(), plain: () => new PlainScanner() }
type Kind = keyof typeof SCANNERS
const KINDS: Kind[] = ['llhttp', 'plain']

function withParser<Result>(kind: Kind, use: (parser: ResponseParser) => Result): Result {
  const parser = new ResponseParser(SCANNERS[kind]())
  try {
    return use(parser)
  } finally {
    parser.free()
  }
}

/** Splits the first 300 bytes one by one. */
const bytewise = (text: string): string[] => [...text.slice(0, 300).split(''), text.slice(300)]

test.each(KINDS)(
  'response parser - %s reads a series of responses in any split, and finds the end of each',
  kind => {
    const series = fc.array(fc.tuple(reply, methods, fc.option(cuts)), { minLength: 1, maxLength: 3 })
    fc.assert(
      fc.property(series, steps =>
        withParser(kind, parser => {
          for (const [sent, method, fractions] of steps) {
            const { bytes, headers, body, endsAtClose } = encodeReply(sent, method)
            const input = endsAtClose ? bytes : `${bytes}surplus`
            expect(
              parse(parser, method, fractions === null ? bytewise(input) : split(input, fractions)),
            ).toEqual({
              head: { status: sent.status, reason: sent.reason, headers, isKeepAlive: expect.any(Boolean) },
              body,
              end: endsAtClose ? 'close' : bytes.length,
            })
            if (endsAtClose) return
          }
        }),
      ),
      RUNS,
    )
  },
)

test.each(KINDS)(
  'response parser - %s reads damaged bytes the same way in any split, and lets no line break into a header',
  kind => {
    const junk = fc.constantFrom(
      '',
      '\r',
      '\n',
      '\r\n',
      '\r\n ',
      ' ',
      ':',
      '\0',
      '\xff',
      '-1',
      'f'.repeat(17),
    )
    const edits = fc.array(fc.tuple(fc.nat(250), fc.nat(2), junk), { minLength: 1, maxLength: 3 })
    fc.assert(
      fc.property(reply, methods, edits, (sent, method, changes) => {
        let { bytes } = encodeReply(sent, method)
        for (const [at, count, text] of changes) bytes = bytes.slice(0, at) + text + bytes.slice(at + count)
        const whole = withParser(kind, parser => parse(parser, method, [bytes]))
        expect(withParser(kind, parser => parse(parser, method, bytewise(bytes)))).toEqual(whole)
        const { reason = '', headers = [] } = whole.head ?? {}
        expect(headers.length % 2).toBe(0)
        expect(reason + headers.join('')).not.toMatch(/[\r\n]/)
      }),
      RUNS,
    )
  },
)

const parseWhole = (kind: Kind, method: string, bytes: string) =>
  withParser(kind, parser => parse(parser, method, [bytes]))

test('response parser - both scanners agree on whether a connection stays open', () => {
  const connection = fc.constantFrom('close', 'Keep-Alive', 'Upgrade, Close', 'x-a')
  fc.assert(
    fc.property(reply, methods, fc.array(connection, { maxLength: 2 }), (sent, method, options) => {
      const headers = [...sent.headers, ...options.map(option => ['Connection', option] as const)]
      const { bytes } = encodeReply({ ...sent, headers }, method)
      expect(parseWhole('plain', method, bytes)).toEqual(parseWhole('llhttp', method, bytes))
    }),
    RUNS,
  )
})

const CHUNKED = 'Transfer-Encoding: chunked\r\n\r\n'

test.each([
  ['Content-Length: 1\r\nContent-Length: 1\r\n\r\na', 'failure'],
  [`Content-Length: 1\r\n${CHUNKED}0\r\n\r\n`, 'failure'],
  ['Content-Length: +1\r\n\r\na', 'failure'],
  ['Content-Length : 1\r\n\r\na', 'failure'],
  ['Content-Length: 1\n\r\na', 'failure'],
  [`${CHUNKED}1\r\nab\r\n0\r\n\r\n`, 'failure'],
  [`${CHUNKED}${'f'.repeat(17)}\r\n`, 'failure'],
  [`${CHUNKED}0\r\nno colon\r\n\r\n`, 'failure'],
  ['Transfer-Encoding: chunked, gzip\r\n\r\n0\r\n\r\n', 'close'],
  ['Transfer-Encoding: gzip, Chunked\r\n\r\n01\r\na\r\n', 'missing'],
])('response parser - after %j, both scanners report: %s', (rest, end) => {
  expect(KINDS.map(kind => parseWhole(kind, 'GET', `HTTP/1.1 200 OK\r\n${rest}`).end)).toEqual([end, end])
})

test('response parser - the plain scanner limits the line of a trailer', () => {
  const endWith = (bytes: number) =>
    parseWhole('plain', 'GET', `HTTP/1.1 200 OK\r\n${CHUNKED}0\r\n${'A: '.padEnd(bytes - 2, 'a')}\r\n\r\n`)
      .end
  expect([endWith(MAX_LINE_BYTES), endWith(MAX_LINE_BYTES + 1)]).toEqual([expect.any(Number), 'failure'])
})

test('response parser - keeps working when many connections make its memory grow', () => {
  const [start, rest] = ['HTTP/1.1 200 OK\r\nContent-Le', 'ngth: 2\r\n\r\nok']
  withParser('llhttp', parser => {
    parse(parser, 'GET', [start])
    const others = Array.from({ length: 20_000 }, () => new ResponseParser(llhttp.createScanner()))
    expect(parse(parser, 'GET', [rest])).toMatchObject({ body: 'ok', end: rest.length })
    for (const other of others) other.free()
  })
})

const frames = fc
  .record({
    first: fc.nat(0xff),
    isMasked: fc.boolean(),
    length: fc.oneof(fc.nat(130), fc.constantFrom(0, 125, 126, 127, 65_535, 65_536)),
    /** Senders should use the shortest form of a length, but the tracker does not rely on that. */
    minLengthBytes: fc.constantFrom(0, 0, 2, 8),
    filler: fc.nat(0xff),
  })
  .map(({ first, isMasked, length, minLengthBytes, filler }) => {
    const lengthBytes = Math.max(minLengthBytes, length < 126 ? 0 : length < 65_536 ? 2 : 8)
    const extended = Buffer.alloc(8)
    extended.writeUInt32BE(length, 4)
    const second = (isMasked ? 0x80 : 0) | (lengthBytes === 0 ? length : lengthBytes === 2 ? 126 : 127)
    const rest = Buffer.alloc(length + (isMasked ? 4 : 0), filler)
    return Buffer.concat([Buffer.of(first, second), extended.subarray(8 - lengthBytes), rest]).toString(
      'latin1',
    )
  })

test('frame tracker - finds the next boundary from any position, in any split', () => {
  const position = fc.oneof(fc.nat(16), fc.nat(300), fc.nat())
  fc.assert(
    fc.property(fc.array(frames, { maxLength: 5 }), position, cuts, (sent, wanted, fractions) => {
      const stream = sent.join('')
      const start = wanted % (stream.length + 1)
      const tracker = new FrameTracker()
      for (const piece of split(stream.slice(0, start), fractions)) tracker.skip(Buffer.from(piece, 'latin1'))
      let found = start
      for (const piece of split(stream.slice(start), fractions))
        found += tracker.skipToBoundary(Buffer.from(piece, 'latin1'))
      let [boundary, hasClose] = [0, false]
      for (const frame of sent) {
        if (boundary >= start) break
        boundary += frame.length
        hasClose ||= (frame.charCodeAt(0) & 0x0f) === 8
      }
      expect([found, tracker.isAtBoundary, tracker.hasSeenClose]).toEqual([boundary, true, hasClose])
    }),
    RUNS,
  )
})
