import { isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { failsChecksum, withChecksum } from '../../../src/base/znodes/checksum.ts'
import {
  encodeResult,
  joinLines,
  linesBytesOf,
  parseResult,
  splitLines,
} from '../../../src/base/znodes/segment.ts'

function* withOneChangedBit(data: Buffer, from: number): Generator<Buffer> {
  for (let bit = from * 8; bit < data.length * 8; bit++) {
    const changed = Buffer.from(data)
    changed[bit >> 3]! ^= 1 << (bit & 7)
    yield changed
  }
}

test('checksum - finds each changed bit and each cut behind the name of its field', () => {
  const data = withChecksum('{"format":1}\n', Buffer.from('Grüße'))
  expect(failsChecksum(data)).toBe(false)
  expect([...withOneChangedBit(data, 9)].filter(each => !failsChecksum(each))).toEqual([])
  for (let length = 9; length < data.length; length++)
    expect(failsChecksum(data.subarray(0, length))).toBe(true)
})

test('checksum - does not count in a record that an earlier release has written or changed', () => {
  const { format, ...content } = JSON.parse(withChecksum('{"format":2,"state":"submitted"}').toString()) as {
    format: number
  }
  expect(failsChecksum(Buffer.from(JSON.stringify({ format, ...content, state: 'paused' })))).toBe(false)
  expect(failsChecksum(Buffer.from('{"format":2}'))).toBe(false)
})

const RESULT = { index: 0, end: 'succeeded', attempt: 1, workerId: 'nöde' } as const

test.for([
  ['inputs', ['1', '"Grüße "']],
  ['rich results', [0, 1].map(index => encodeResult({ ...RESULT, index, json: 'rich:"Grüße"' }))],
  ['a rich result with a version', [encodeResult({ ...RESULT, json: 'rich:"Grüße"', codeVersion: 'ab' })]],
] as const)('segment of %s - is never read with a changed bit in a value', ([, lines]) => {
  const data = joinLines(lines)
  expect(splitLines(data, '/x')).toEqual(lines)
  expect(linesBytesOf(data)).toBe(Buffer.byteLength(lines.join('\n')))
  const read = lines[0].startsWith('[') ? (line: string) => parseResult(line, '/x') : JSON.parse
  const readAll = (segment: Buffer): unknown[] => splitLines(segment, '/x').map(line => read(line) as unknown)
  // Earlier releases parse the lines with the checksum in them, and write none.
  expect(
    data
      .toString()
      .split('\n')
      .map(line => read(line) as unknown),
  ).toEqual(readAll(data))
  expect(splitLines(Buffer.from(lines.join('\n')), '/x')).toEqual(lines)
  const isMisread = (segment: Buffer): boolean => {
    try {
      return !isDeepStrictEqual(readAll(segment), readAll(data))
    } catch {
      return false
    }
  }
  expect([...withOneChangedBit(data, 0)].filter(isMisread).map(String)).toEqual([])
})
