import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { QueueEntry, type KindEntry } from '../../src/queues/ledger/catalogue/catalogue.ts'
import { NONE, type Row } from '../../src/queues/ledger/structures/columns.ts'
import {
  keyFingerprint,
  nameFingerprint,
  orderFingerprint,
  rangeFingerprint,
  type Fingerprint,
} from '../../src/queues/ledger/catalogue/fingerprints.ts'
import { ShelfIndex } from '../../src/queues/ledger/shelves/shelf-index.ts'
import {
  encodeShelfHeader,
  Shelf,
  KEY_TYPES,
  KeyReader,
  type KeyEntry,
  type ShelfSummary,
} from '../../src/queues/ledger/tasks/shelf.ts'
import type { TaskId, Ticket } from '../../src/base/tasks/task-id.ts'
import { between } from '../support/seeds.ts'

const queue = new QueueEntry('q')

test('fingerprints - stay as they are stored', () => {
  const fingerprints = [
    orderFingerprint(queue, 'Ada 注文'),
    keyFingerprint({ number: 3 } as KindEntry),
    nameFingerprint(queue, 'ownId', 'a'),
    nameFingerprint(queue, 'dedupKey', 'a'),
  ]
  expect(fingerprints).toMatchInlineSnapshot(`
    [
      639000820413,
      31465952215,
      158992244086,
      444159888150,
    ]
  `)
})

test('fingerprints - 200,000 similar keys have different ones', () => {
  expect(
    new Set(Array.from({ length: 200_000 }, (_, at) => orderFingerprint(queue, `order-${at}`))).size,
  ).toBe(200_000)
})

test('label - keeps ids and keys exactly', () => {
  const ids = [-7, 5, 6, 7, 9, 1_023, 1_024, 1_025, 2 ** 50, 2 ** 50 + 2] as TaskId[]
  const orders = [
    [2 ** 40 - 1, 10],
    [0, 2 ** 45],
  ] as unknown as KeyEntry[]
  const header = encodeShelfHeader(ids, { orders, keys: [], names: orders.slice(0, 1) }, 10 as Ticket)
  const shelf = new Shelf(0 as Row, undefined!, { firstId: ids[0] } as ShelfSummary, header)
  const [keys, ranges]: [unknown[], number[]] = [[], []]
  for (const type of KEY_TYPES) {
    const before = keys.length
    for (const reader = new KeyReader(header, type, 10 as Ticket); reader.next();)
      keys.push([type, reader.fingerprint, reader.place])
    expect(shelf.mostKeys[type]).toBeGreaterThanOrEqual(keys.length - before)
  }
  shelf.visitRanges(fingerprint => ranges.push(fingerprint))

  expect([...shelf.ids()]).toEqual(ids)
  expect([4, 5, 7, 8, 2 ** 50 + 1].map(id => shelf.has(id as TaskId))).toEqual([
    false,
    true,
    true,
    false,
    false,
  ])
  expect(keys).toEqual([
    ['orders', ...orders[0]!],
    ['orders', ...orders[1]!],
    ['names', ...orders[0]!],
  ])
  expect(ranges).toEqual([...new Set(ids.map(rangeFingerprint))])
})

test('index of shelves - adds many at once like one by one', { tags: ['ci'] }, () => {
  const source = seededRandom(2)
  const [single, bulk] = [new ShelfIndex(), new ShelfIndex()]
  const fingerprints = Array.from({ length: 3_000 }, (_, at) => orderFingerprint(queue, `order-${at}`))
  const shelves = Array.from({ length: 40 }, (_, shelf): [Row, KeyReader] => {
    // Neighbours overlap.
    const orders = fingerprints
      .filter(() => source.float() < 0.2)
      .map(
        fingerprint =>
          [fingerprint, 1_000 * shelf + 2 * Math.floor(900 * source.float()) + (shelf % 2)] as KeyEntry,
      )
      .sort((a, b) => a[1] - b[1])
    for (const [fingerprint, place] of orders) single.add(fingerprint, shelf as Row, place)
    const header = encodeShelfHeader([], { orders, keys: [], names: [] }, 0 as Ticket)
    return [shelf as Row, new KeyReader(header, 'orders', 0 as Ticket)]
  })
  Array.from(bulk.addingAll(shelves.slice(0, 30)))
  Array.from(bulk.addingAll(shelves.slice(30)))
  for (const index of [single, bulk])
    for (const fingerprint of fingerprints) index.remove(fingerprint, 7 as Row)
  const contentOf = (index: ShelfIndex) =>
    fingerprints.map(fingerprint => [[...index.all(fingerprint)], index.before(fingerprint, 0, 5_000)])
  expect(contentOf(bulk)).toEqual(contentOf(single))
})

test('index of shelves - agrees with a sorted list', { tags: ['ci'] }, () => {
  const source = seededRandom(1)
  const pick = (max: number): number => between(() => source.float(), 0, max)
  const priorityOf = (shelf: Row): number => shelf % 2
  const index = new ShelfIndex(priorityOf)
  let entries: { fingerprint: Fingerprint; shelf: Row; place: number }[] = []
  for (let step = 0; step < 5_000; step++) {
    const [fingerprint, shelf, place] = [pick(9) as Fingerprint, pick(19) as Row, source.float()]
    const rest = entries.filter(each => each.fingerprint !== fingerprint || each.shelf !== shelf)
    const isAdded = rest.length === entries.length && step % 2_500 < 1_000
    if (isAdded) index.add(fingerprint, shelf, place)
    else index.remove(fingerprint, shelf)
    entries = isAdded ? [...rest, { fingerprint, shelf, place }] : rest
    const own = entries
      .filter(each => each.fingerprint === fingerprint)
      .sort((a, b) => priorityOf(b.shelf) - priorityOf(a.shelf) || a.place - b.place)
    const before = own
      .filter(each => priorityOf(each.shelf) === 1 && each.place <= 0.5)
      .map(each => each.shelf)
    expect([...index.all(fingerprint)]).toEqual(own.map(each => each.shelf))
    expect(before.length === 0 ? [NONE] : before).toContain(index.before(fingerprint, 1, 0.5))
  }
})
