import { describe, expect, test } from 'vitest'
import { fitColumns, formatTable, type Column } from '../../src/terminal/table.ts'

interface Node {
  readonly name: string
  readonly busy: number
  readonly state: string
}

const COLUMNS: readonly Column<Node>[] = [
  { title: 'NODE', text: ({ name }) => name },
  { title: 'BUSY', isNumber: true, text: ({ busy }) => String(busy) },
  { title: 'STATE', text: ({ state }) => state, tone: ({ state }) => (state === 'up' ? 'good' : undefined) },
]

const NODES: readonly Node[] = [
  { name: 'node-1', busy: 12, state: 'up' },
  { name: 'n2', busy: 0, state: '' },
]

describe('table', () => {
  test('columns are aligned, and no line ends with spaces', () => {
    expect(formatTable(COLUMNS, NODES, { isColored: false }).escaped.split('\n')).toEqual([
      'NODE    BUSY  STATE',
      'node-1    12  up',
      'n2         0',
    ])
  })

  test('colours do not change the alignment', () => {
    const colored = formatTable(COLUMNS, NODES, { isColored: true }).escaped
    expect(colored).toContain('\u001b[32mup\u001b[39m')
    // oxlint-disable-next-line no-control-regex
    expect(colored.replace(/\u001b\[\d+m/g, '')).toBe(
      formatTable(COLUMNS, NODES, { isColored: false }).escaped,
    )
  })

  test('a narrow terminal shows the first columns', () => {
    expect(formatTable(COLUMNS, NODES, { isColored: false, maxWidth: 18 }).escaped.split('\n')).toEqual([
      'NODE    BUSY',
      'node-1    12',
      'n2         0',
    ])
  })

  test('wide and escaped characters keep their row and its alignment', () => {
    const rows = ['日本', 'Ma\u0308rz', 'a\n'].map(name => ({ name, busy: 1, state: '' }))
    expect(formatTable(COLUMNS, rows, { isColored: false }).escaped.split('\n')).toEqual([
      'NODE   BUSY  STATE',
      '日本      1',
      'Ma\u0308rz      1',
      'a\\x0a     1',
    ])
  })

  test('the number of rows has no limit', { tags: ['ci'] }, () => {
    const rows = Array.from({ length: 150_000 }, () => NODES[0]!)
    expect(formatTable(COLUMNS.slice(0, 1), rows).escaped.split('\n')).toHaveLength(150_001)
  })
})

test.each([
  [16, 'ABC'],
  [15, 'AC'],
  [9, 'C'],
  [1, 'C'],
])('table - omits expendable columns in their order, to fit %i cells', (maxWidth, titles) => {
  const columns = ['A', 'B', 'C'].map(title => ({ title, text: (row: string) => row }))
  const kept = fitColumns(columns, ['four'], ['B', 'A'], maxWidth)
  expect(kept.map(({ title }) => title).join('')).toBe(titles)
})
