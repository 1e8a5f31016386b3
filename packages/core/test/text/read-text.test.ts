import { decodeText, readLines, readText, TextTooLargeError } from '@conclave/core'
import fc from 'fast-check'
import { expect, test } from 'vitest'

const SEEDED = { seed: 30, numRuns: 300 }

const ENCODINGS = {
  'UTF-8': (text: string) => Buffer.from(text),
  'UTF-8 with a mark': (text: string) => Buffer.from(`\uFEFF${text}`),
  'UTF-16LE': (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'UTF-16BE': (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le').swap16(),
}

const anyLine = fc
  .string({ unit: 'binary' })
  .map(text => text.replaceAll(/[\r\n\uFEFF]/g, '').replaceAll('\0', ''))
const anyCuts = fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1 })

function* cut(bytes: Uint8Array, sizes: readonly number[]) {
  for (let at = 0, i = 0; at < bytes.length; i++) yield bytes.subarray(at, (at += sizes[i % sizes.length]!))
}

async function linesOf(...args: Parameters<typeof readLines>) {
  const lines = []
  for await (const line of readLines(...args)) lines.push(line)
  return lines
}

test.each(Object.entries(ENCODINGS))(
  'text - %s gives the same lines with any line end and any cuts',
  { tags: ['ci'] },
  (_, encode) =>
    fc.assert(
      fc.asyncProperty(
        fc.array(anyLine),
        fc.constantFrom('\n', '\r\n', '\r'),
        anyCuts,
        async (lines, end, cuts) => {
          const text = lines.join(end)
          const filled = lines
            .map((each, i) => ({ number: i + 1, text: each }))
            .filter(each => each.text.trim() !== '')
          expect(await linesOf(cut(encode(text), cuts), 'a.txt')).toEqual(filled)
          expect(await readText(cut(encode(text), cuts), 'a.txt')).toBe(text)
        },
      ),
      SEEDED,
    ),
)

test('text - names the line of an invalid byte, wherever the chunks are cut', () =>
  fc.assert(
    fc.asyncProperty(fc.array(anyLine), anyCuts, async (lines, cuts) => {
      const good = Buffer.from(lines.map(line => `${line}\r\n`).join(''))
      const bytes = Buffer.concat([good, Buffer.from('José\r\nmore', 'latin1')])
      await expect(linesOf(cut(bytes, cuts), 'a.txt')).rejects.toThrow(
        `line ${lines.length + 1} of a.txt is not UTF-8`,
      )
    }),
    SEEDED,
  ))

test('text - any bytes give a text without invented characters, or a refusal with the line', () =>
  fc.assert(
    fc.property(fc.uint8Array(), bytes => {
      let outcome
      try {
        outcome = decodeText(bytes, 'a.txt').includes('\uFFFD') ? 'garbled' : 'read'
      } catch (error) {
        outcome = String(error)
      }
      expect(outcome).toMatch(/^read$|^UsageError: line \d+ of a\.txt /)
    }),
    SEEDED,
  ))

test('text - recognizes UTF-16 without a byte order mark', () => {
  expect(decodeText(Buffer.from('José', 'utf16le'), 'a.txt')).toBe('José')
  expect(decodeText(Buffer.from('José', 'utf16le').swap16(), 'a.txt')).toBe('José')
})

test.each([
  ['fffe000061000000', 'line 1 of a.txt is UTF-32'],
  ['610a620063', 'line 2 of a.txt contains a NUL byte'],
  ['610ac3', 'line 2 of a.txt is not UTF-8'],
  ['fffe0a0061', 'line 2 of a.txt is not valid UTF-16'],
  ['fffe00d86100', 'line 1 of a.txt is not valid UTF-16'],
])('text - refuses the bytes %s', (hex, message) => {
  expect(() => decodeText(Buffer.from(hex, 'hex'), 'a.txt')).toThrow(message)
})

test('text - drops the byte order marks of joined files', async () => {
  const lines = await linesOf(['\uFEFFa\r\n', '\uFEFFb\r\n'], 'a.txt')
  expect(lines.map(({ text }) => text)).toEqual(['a', 'b'])
})

test('text - stops reading an endless input at the limit', async () => {
  let chunks = 0
  function* endless() {
    for (yield 'first\n'; ; chunks++) yield 'a'.repeat(1_024)
  }
  await expect(linesOf(endless(), 'a.txt', { maxLineBytes: 2 ** 20 })).rejects.toThrow(
    'line 2 of a.txt is larger than the limit of 1 MB',
  )
  expect(chunks).toBe(1_024)
  await expect(readText(endless(), 'a.txt', { maxBytes: 5_000 })).rejects.toThrow(TextTooLargeError)
})
