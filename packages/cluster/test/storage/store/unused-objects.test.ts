import { expect, test } from 'vitest'
import {
  COPY_MS,
  dueAmong,
  MAX_UNUSED,
  RESERVE_BYTES,
  UnusedObjects,
  type KeepingRules,
} from '../../../src/storage/store/unused-objects.ts'

const DAY_MS = 86_400_000
const holdOfDay = (day: number) => ({ atMs: day * DAY_MS, untilMs: (day + 7) * DAY_MS })
const RULES: KeepingRules = {
  forMs: DAY_MS,
  maxBytes: Infinity,
  freeBytes: Infinity,
  minMs: 0,
  nowMs: 10,
  hold: undefined,
  readers: 'none',
}

function due(unused: UnusedObjects, rules: Partial<KeepingRules>): string {
  const { due, early } = dueAmong(unused.oldestFirst(), { ...RULES, ...rules })
  return due.map(({ name }) => name).join('') + (early === undefined ? '' : ` for ${early}`)
}

test.for<[Partial<KeepingRules>, string]>([
  [{ nowMs: DAY_MS - 1 }, ''],
  [{ nowMs: DAY_MS }, 'a'],
  [{ maxBytes: 300 }, ''],
  [{ maxBytes: 299 }, 'a for size'],
  [{ maxBytes: 0, minMs: 9 }, 'ab for size'],
  [{ freeBytes: RESERVE_BYTES + 300 }, ''],
  [{ freeBytes: RESERVE_BYTES + 299 }, 'a for free space'],
  [{ freeBytes: 0 }, 'abc for free space'],
  [{ freeBytes: 0, forMs: 0, readers: 'active' }, ''],
  [{ forMs: 0, readers: 'stalled' }, ''],
  [{ forMs: 0, maxBytes: 299, readers: 'stalled' }, 'a for size'],
  [{ hold: holdOfDay(0), maxBytes: 0 }, 'bc for size'],
  [{ hold: holdOfDay(0), freeBytes: RESERVE_BYTES - 200 }, 'bc for free space'],
  [{ hold: holdOfDay(0), freeBytes: RESERVE_BYTES - 201 }, 'bca for free space'],
  [{ hold: holdOfDay(6), nowMs: 7 * DAY_MS - 1 }, 'bc'],
  [{ hold: holdOfDay(6), nowMs: 7 * DAY_MS }, 'abc'],
])("unused objects - with %j, '%s' go", ([rules, expected]) => {
  const unused = new UnusedObjects(undefined)
  unused.add('a', 100, { nowMs: 0, hold: holdOfDay(0) })
  unused.add('c', 100, { nowMs: 2, hold: undefined })
  unused.add('b', 100, { nowMs: 1, hold: undefined })
  expect(due(unused, rules)).toBe(expected)
})

test('unused objects - have a limit of their number', () => {
  const unused = new UnusedObjects(undefined)
  for (let at = 0; at < MAX_UNUSED; at++) unused.add(`${at}`, 1, RULES)
  expect(due(unused, {})).toBe('')
  unused.add('last', 1, RULES)
  expect(due(unused, {})).toBe('0 for number')
})

test('unused objects - are not held if they were written more than an hour after the hold', () => {
  const [unused, hold] = [new UnusedObjects(undefined), holdOfDay(0)]
  expect([COPY_MS - 1, COPY_MS].map(nowMs => unused.needsListing(hold, nowMs))).toEqual([false, true])
  unused.cover(hold, ['old'])
  for (const name of ['old', 'new']) unused.add(name, 1, { hold, nowMs: COPY_MS })
  unused.add('later', 1, { hold: holdOfDay(1), nowMs: DAY_MS })
  expect(due(unused, { hold, nowMs: 3 * DAY_MS })).toBe('new')
})

test('unused objects - keep their age across takeovers, unless they were used again', () => {
  const first = new UnusedObjects(undefined)
  for (const name of ['unused', 'used', 'unconfirmed']) first.add(name, 1, RULES)
  const second = new UnusedObjects(first.encode())
  second.forget(['used'])
  const later = { hold: undefined, nowMs: 2 * DAY_MS }
  for (const name of ['unused', 'used']) second.add(name, 1, later)
  expect(due(second, later)).toBe('unused')
})

test.for([
  ['that release 0.4.0 has written', `[["a",${7 * DAY_MS}]]`, 'a'],
  ['that is damaged', '[["a",', ''],
])('unused objects - read a list %s', ([, list, expected]) => {
  const [unused, hold] = [new UnusedObjects(Buffer.from(list!)), holdOfDay(5)]
  unused.add('a', 1, { hold, nowMs: 5 * DAY_MS })
  expect([-1, 0].map(ms => due(unused, { hold, nowMs: 7 * DAY_MS + ms }))).toEqual(['', expected])
})
