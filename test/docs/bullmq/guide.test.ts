import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { ROWS } from './rows.ts'

const table = readFileSync(new URL('../../../docs/guides/bullmq.md', import.meta.url), 'utf8')
  .split('\n')
  .filter(line => /^\| (?!BullMQ  |--)/.test(line))
  .map(line =>
    line
      .split('|')
      .slice(1, -1)
      .map(cell => cell.trim()),
  )

/** These words of the guide stand for the reader's own values. */
const PLACEHOLDERS = new Set('job task worker name id data input opts options processor new n'.split(' '))

function namesIn(cell: string): string[] {
  const code = cell.match(/`[^`]+`/g)?.join(' ') ?? ''
  return (code.match(/\w+/g) ?? []).filter(word => !PLACEHOLDERS.has(word))
}

test('guide for users of BullMQ - each row has a case, and each case has a row', () => {
  expect(table.map(([title]) => title).sort()).toEqual(Object.keys(ROWS).sort())
})

test('guide for users of BullMQ - a case uses the names of its row, and differs only if the row says so', () => {
  for (const [left, right] of table) {
    const { bullmq, conclave, seesInConclave } = ROWS[left]
    const [equivalent, difference] = right.split(', but ')
    const unused = (cell: string, run: unknown) => namesIn(cell).filter(name => !String(run).includes(name))
    expect.soft([...unused(left, bullmq), ...unused(equivalent, conclave)], left).toEqual([])
    expect.soft(seesInConclave !== undefined, left).toBe(difference !== undefined)
  }
})
