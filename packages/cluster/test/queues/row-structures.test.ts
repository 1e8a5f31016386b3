import { expect, test } from 'vitest'
import { NONE } from '../../src/queues/ledger/structures/columns.ts'
import { RowIndex } from '../../src/queues/ledger/structures/row-index.ts'
import { RowTimers } from '../../src/queues/ready/row-timers.ts'
import { BLOCK_IDS } from '../../src/base/tasks/task-id.ts'
import { between, choose, forEachSeed } from '../support/seeds.ts'

test('row index - finds what a Map finds, while it grows and shrinks', () => {
  forEachSeed(random => {
    const capacity = choose(random, [500, 1_500])
    const index = new RowIndex(new Float64Array(capacity))
    const model = new Map<number, number>()
    const free = Array.from({ length: capacity }, (_, row) => row)
    // The ids of children, of early producers, and of the last possible producer.
    const bases = [-2_000, BLOCK_IDS, 2 ** 32, (2 ** 31 - 1) * BLOCK_IDS]
    for (let step = 0; step < 3_000; step++) {
      const key = choose(random, bases) + between(random, 1, capacity / 2)
      const row = model.get(key) ?? NONE
      if (index.find(key) !== row) expect(index.find(key)).toBe(row)
      if (row !== NONE) {
        index.remove(row)
        model.delete(key)
        free.push(row)
      } else if (free.length > 0) {
        model.set(key, free.pop()!)
        index.keys[model.get(key)!] = key
        index.add(model.get(key)!)
      }
    }
    expect([...model].filter(([key, row]) => index.find(key) !== row)).toEqual([])
  })
})

test('row timers - give the earliest row, as sorting does', () => {
  forEachSeed(random => {
    const timers = new RowTimers((a, b) => a < b)
    timers.grow(40)
    const model = new Array<number>(40).fill(Infinity)
    for (let step = 0; step < 500; step++) {
      const isPop = timers.nextAtMs < Infinity && random() < 0.2
      const row = isPop ? timers.first : between(random, 0, 39)
      model[row] = isPop || random() < 0.2 ? Infinity : between(random, 0, 20)
      timers.set(row, model[row])
      const atMs = Math.min(...model)
      if (timers.nextAtMs !== atMs || (atMs < Infinity && timers.first !== model.indexOf(atMs)))
        expect([timers.nextAtMs, timers.first]).toEqual([atMs, model.indexOf(atMs)])
    }
  })
})
