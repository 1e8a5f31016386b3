import { expect, test } from 'vitest'
import { Catalogue, WHOLE_QUEUE, type StoredCatalogue } from '../../src/queues/ledger/catalogue/catalogue.ts'

test('holds - a fold keeps the latest time of each key, unless it has passed', () => {
  const before = new Catalogue()
  const queue = before.queue('q')
  for (const [key, untilMs] of [
    ['a', 300],
    ['a', 200],
    ['past', 100],
    [WHOLE_QUEUE, 101],
  ] as const)
    queue.hold(key, untilMs)
  before.forgetHolds(100)
  const after = new Catalogue()
  after.restore(JSON.parse(JSON.stringify(before.store())) as StoredCatalogue)
  expect(Object.fromEntries(after.queue('q').holds)).toEqual({ a: 300, [WHOLE_QUEUE]: 101 })
})
