import { expect, test } from 'vitest'
import { AttemptTable } from '../../src/dispatch/attempt-table.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

test('an attempt table has what a Map has, while it grows and shrinks', () => {
  forEachSeed(random => {
    const table = new AttemptTable()
    const model = new Map<number, number>()
    const range = choose(random, [3, 20, 200])
    for (let step = 0; step < 1_000; step++) {
      // The tickets of a long-lived cluster exceed 32 bits.
      const index = choose(random, [0, 2 ** 32, 2 ** 45]) + between(random, 0, range)
      if (table.has(index) !== model.has(index)) expect(table.has(index)).toBe(model.has(index))
      if (random() < 0.5) {
        table.set(index, step)
        model.set(index, step)
      } else if (table.delete(index) !== model.delete(index)) expect.fail(`deleting ${index} differs`)
    }
    expect(table.size).toBe(model.size)
    expect(table.items()).toEqual([...model].sort(([a], [b]) => a - b))
  })
})
