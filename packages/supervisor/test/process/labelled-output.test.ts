import { Readable, Writable } from 'node:stream'
import { eventually } from '@conclave/testing'
import { expect, test } from 'vitest'
import { LabelledOutput, MAX_LINE_BYTES, MAX_UNREAD_BYTES } from '../../src/process/labelled-output.ts'

function reader() {
  const chunks: Buffer[] = []
  const sink = new Writable({ write: (chunk, _, done) => (chunks.push(chunk), done()) })
  return { sink, text: () => Buffer.concat(chunks).toString() }
}
const sourceOf = (chunks: readonly (Buffer | string)[]) => Readable.from(chunks, { objectMode: false })

test.each([
  ['größe\n\nlast', 'web.0 | größe\nweb.0 | \nweb.0 | last\n'],
  ['{"id":9007199254740993,"ä":1}\n', '{"conclaveCopy":"web.0","id":9007199254740993,"ä":1}\n'],
  [' { }\r\n', '{"conclaveCopy":"web.0" }\r\n'],
  ['{ a: 1 }\n', 'web.0 | { a: 1 }\n'],
  ['[9007199254740993,"à"]\r\n', '{"conclaveCopy":"web.0","value":[9007199254740993,"à"]}\n'],
  ['"a"\nnull\n', '{"conclaveCopy":"web.0","value":"a"}\n{"conclaveCopy":"web.0","value":null}\n'],
  ['[info] [a]\n  1\n', 'web.0 | [info] [a]\nweb.0 |   1\n'],
])('output - %j arrives byte by byte', async (input, expected) => {
  const { sink, text } = reader()
  await new LabelledOutput(sourceOf([...Buffer.from(input)].map(byte => Buffer.of(byte))), sink, 'web.0')
    .ended
  expect(text()).toBe(expected)
})

test('output - only a line above the limit is split', async () => {
  const { sink, text } = reader()
  const line = 'x'.repeat(MAX_LINE_BYTES)
  await new LabelledOutput(sourceOf([line, '\n', line, 'y\n']), sink, 'a').ended
  expect(text().replaceAll(line, 'X')).toBe('a | X\na | X\na | y\n')
})

test.each([
  ['at the limit', 'x'.repeat(MAX_LINE_BYTES - 8), [undefined]],
  ['above the limit', 'x'.repeat(MAX_LINE_BYTES - 7), [false, true]],
  ['with a character across the limit', `xxx${'😀'.repeat(MAX_LINE_BYTES / 2)}`, [false, false, true]],
])('output - a JSON line %s stays valid JSON', async (_, a, ends) => {
  const { sink, text } = reader()
  await new LabelledOutput(sourceOf([JSON.stringify({ a }), '\n{}\n']), sink, 'a').ended
  const lines = text()
    .trim()
    .split('\n')
    .map(line => JSON.parse(line))
  expect(lines.pop()).toEqual({ conclaveCopy: 'a' })
  expect(lines.map(({ isLast }) => isLast)).toEqual(ends)
  expect(lines[0].a ?? JSON.parse(lines.map(({ part }) => part).join('')).a).toBe(a)
})

test('output - a stalled reader pauses the copy, and learns what was dropped after its end', async () => {
  const { sink, text } = reader()
  const line = `${'x'.repeat(MAX_LINE_BYTES - 5)}\n`
  const source = sourceOf(Array(10).fill(line))
  sink.cork()
  const output = new LabelledOutput(source, sink, 'a')
  await eventually(() => source.isPaused())
  expect(sink.writableLength).toBe(MAX_LINE_BYTES)
  output.flush()
  await output.ended
  expect(sink.writableLength).toBe(MAX_UNREAD_BYTES + MAX_LINE_BYTES)
  sink.uncork()
  await new LabelledOutput(sourceOf(['next']), sink, 'a').ended
  expect(text().slice(-100)).toContain(`dropped ${MAX_LINE_BYTES} bytes`)
})

test('output - a reader that has gone does not block the copy', async () => {
  const sink = new Writable({ write: (_chunk, _, done) => done(new Error('EPIPE')) })
  await expect(new LabelledOutput(sourceOf(Array(9).fill('x\n')), sink, 'a').ended).resolves.toBeUndefined()
})
