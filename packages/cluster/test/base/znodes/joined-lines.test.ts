import { expect, test } from 'vitest'
import { JoinedLines } from '../../../src/base/znodes/joined-lines.ts'

test.for([
  ['no line', []],
  ['empty lines', ['', '', '']],
  ['a line just below a piece', ['x'.repeat(32_766), '', 'y']],
  ['a line that fills a piece', ['x'.repeat(32_767), '', 'y']],
  ['an empty line behind a piece', ['x'.repeat(40_000), '']],
  ['many pieces of other scripts', Array.from({ length: 9_000 }, (_, at) => `Grüße 😀 ${at} \ud800`)],
] as const)('joined lines - are those of join: %s', ([, lines]) => {
  const text = new JoinedLines(lines)
  const buffer = Buffer.alloc(text.bytes + 4, '#')
  expect(text.writeTo(buffer, 2)).toBe(text.bytes + 2)
  expect(buffer.equals(Buffer.from(`##${lines.join('\n')}##`))).toBe(true)
})
