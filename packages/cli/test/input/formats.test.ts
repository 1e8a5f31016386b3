import { Readable } from 'node:stream'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { formatOfFile, readInputs, type FormatOptions } from '../../src/input/formats.ts'

const SEEDED = { seed: 30, numRuns: 150 }

async function read(text: string, options: FormatOptions, chunkBytes = 65_536) {
  const all = Buffer.from(text)
  const chunks = Array.from({ length: Math.ceil(all.length / chunkBytes) }, (_, i) =>
    all.subarray(i * chunkBytes, (i + 1) * chunkBytes),
  )
  const values = []
  for await (const value of readInputs({ name: 'a', bytes: Readable.from(chunks) }, options))
    values.push(value)
  return values
}

const chunkBytes = fc.integer({ min: 1, max: 40 })

test('inputs - NDJSON has one value of any type on each line', async () => {
  const text = '\uFEFF1\n"two"\r\n\n  \n{"three": 3}\nnull\n[5]'
  expect(await read(text, { format: 'ndjson' }, 3)).toEqual([1, 'two', { three: 3 }, null, [5]])
  await expect(read('1\n\noops\n', { format: 'ndjson' })).rejects.toThrow(
    /^line 3 of a is not JSON: .*--format lines/,
  )
})

test('inputs - plain lines stay texts', async () => {
  expect(await read('007\r\n\r\n "b" \r\n', { format: 'lines' })).toEqual(['007', ' "b" '])
})

test('inputs - a JSON array gives its items, in any layout and with any cuts', () =>
  fc.assert(
    fc.asyncProperty(
      fc.array(fc.jsonValue({ maxDepth: 2 }), { maxLength: 4 }),
      fc.nat(2),
      chunkBytes,
      async (items, space, size) => {
        const text = JSON.stringify(items, undefined, space)
        expect(await read(text, { format: 'json' }, size)).toEqual(JSON.parse(text))
      },
    ),
    SEEDED,
  ))

test.each([
  ['[\r\n  1,\r\n  {"a" 2}\r\n]', 'line 3 of a is not JSON: at column 8, a colon is missing'],
  ['[1, 12345678901234567890]', 'line 1 of a has a number at column 5'],
  ['[1,\n]', 'line 2 of a is not JSON: at column 1, a value is missing before the ]'],
  ['[,1]', 'a value is missing before the ,'],
  ['[1, 2', 'the array lacks its closing ]'],
  ['[1, "a]', 'a string lacks its closing quote'],
  ['[1]\n[2]', 'line 2 of a has more text after the array'],
  ['{"a": 1}', 'line 1 of a does not begin a JSON array'],
])('inputs - refuses the array %j', (text, message) =>
  expect(read(text, { format: 'json' })).rejects.toThrow(message),
)

test('inputs - a table as a spreadsheet saves it gives each cell unchanged', { tags: ['ci'] }, () => {
  const cell = fc.string({
    unit: fc.constantFrom('a', '0', ' ', ',', ';', '\t', '"', '\n', '\r\n', 'é', '🙂'),
  })
  const rows = fc.array(
    fc.record({ id: fc.bigInt().map(String), name: cell, note: cell }, { noNullPrototype: true }),
    { maxLength: 5 },
  )
  const style = fc.record({
    delimiter: fc.constantFrom(',', ';', '\t'),
    end: fc.constantFrom('\n', '\r\n', '\r'),
    mark: fc.constantFrom('', '\uFEFF'),
  })
  return fc.assert(
    fc.asyncProperty(rows, style, chunkBytes, async (objects, { delimiter, end, mark }, size) => {
      const quote = (text: string) =>
        text.includes(delimiter) || /["\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
      const table = [['id', 'name', 'note'], ...objects.map(({ id, name, note }) => [id, name, note])]
      const text = mark + table.map(cells => cells.map(quote).join(delimiter) + end).join('')
      expect(await read(text, { format: 'csv' }, size)).toEqual(objects)
    }),
    SEEDED,
  )
})

test.each([
  ['sep=|\r\na|b\r\n1,5|2\r\n', { a: '1,5', b: '2' }],
  ['\n,,\na,b,\n,,\n1,2,\n\n', { a: '1', b: '2' }],
  ['a, b\n1, "x, y"', { a: '1', b: 'x, y' }],
  ['a,b\n5" nail,=1+1', { a: '5" nail', b: '=1+1' }],
  [',a\n0,x', { '': '0', a: 'x' }],
  ['__proto__\nx', JSON.parse('{"__proto__": "x"}') as object],
])('inputs - reads the table %j', async (text, row) =>
  expect(await read(text, { format: 'csv' })).toEqual([row]),
)

test('inputs - only tabs separate the cells of TSV', async () => {
  expect(await read('a,b,c\td\n1,2\t3', { format: 'tsv' })).toEqual([{ 'a,b,c': '1,2', d: '3' }])
})

test.each([
  ['a,b\r\n"1\r\n2",3\r\n4\r\n', 'line 4 of a has 1 cell, but the header in line 1 has 2'],
  ['a,b\n1,2,3', 'line 2 of a has a value in column 3'],
  ['Report,\na,b\n1,2', 'remove any title above the header'],
  ['a,a\n1,2', "line 1 of a has two columns 'a'"],
  ['a,b\n1,2\n3,"4\n5,6\n', 'line 3 of a has a double quote that never ends'],
  ['a;b,c\n1;2,3', 'with --delimiter'],
  [`a${','.repeat(20_000)}`, 'the limit of 16,384 columns'],
])('inputs - refuses faulty table %#', (text, message) =>
  expect(read(text, { format: 'csv' })).rejects.toThrow(message),
)

test.each([
  ['ndjson', '1\n"'],
  ['lines', '1\n'],
  ['json', '[\n1,"'],
  ['csv', 'a\n"'],
] as const)('inputs - %s stops reading an endless input at the limit', async (format, start) => {
  let chunks = 0
  async function* endless() {
    for (yield Buffer.from(start); ; chunks++) yield Buffer.alloc(1_000, 'a')
  }
  const values = readInputs({ name: 'a', bytes: endless() }, { format, maxLineBytes: 10_000 })
  await expect(Readable.from(values).toArray()).rejects.toThrow(
    'line 2 of a is larger than the limit of 10,000 bytes',
  )
  // The CSV library looks ahead, which can take one more chunk.
  expect(chunks).toBeLessThanOrEqual(11)
})

test('inputs - the ending of a file suggests its format', () => {
  const files = ['a.CSV', 'a.tsv', 'a.json', 'a.txt', 'a.jsonl', undefined]
  expect(files.map(formatOfFile)).toEqual(['csv', 'tsv', 'json', 'lines', 'ndjson', 'ndjson'])
})
