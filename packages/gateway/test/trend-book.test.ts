import type { QueueStats } from '@conclave/cluster'
import { expect, test } from 'vitest'
import { MAX_ENTRIES, TrendBook } from '../src/queues/trend-book.ts'

const HOUR_MS = 3_600_000

function queue(
  name: string,
  added: number,
  { started = 0, sumMs = 0, oldestWaitingMs = 0 } = {},
): QueueStats {
  const tasks = [{ waitMs: { counts: [0, started], sumMs } }]
  return { name, added, succeeded: 0, failed: 0, retried: 0, oldestWaitingMs, tasks } as unknown as QueueStats
}

test('trend - a period has the changes of its samples, and the highest age', () => {
  const book = new TrendBook()
  book.add([queue('a', 100, { started: 10, sumMs: 50 })], HOUR_MS)
  book.add([queue('a', 103, { started: 12, sumMs: 90, oldestWaitingMs: 700 })], HOUR_MS + 5_000)
  book.add([queue('a', 110, { started: 13, sumMs: 95, oldestWaitingMs: 20 })], HOUR_MS + 10_000)
  const { fromMs, periodMs, periods } = book.read('a', HOUR_MS, HOUR_MS + 60_000)
  expect([fromMs, periodMs, periods.length]).toEqual([120_000, 60_000, 60])
  expect(periods.slice(-3)).toMatchObject([
    null,
    { measuredMs: 10_000, added: 10, started: 3, waitedMs: 45, oldestWaitingMs: 700 },
    null,
  ])
})

test('trend - a new queue, a new leader and a removed queue count from zero', () => {
  const book = new TrendBook()
  book.add([], 0)
  book.add([queue('a', 9, { started: 9, sumMs: 90 })], 5_000)
  book.add([queue('a', 11, { started: 2, sumMs: 7 })], 10_000)
  book.add([queue('a', 1)], 15_000)
  book.add([queue('a', 1)], 20_000)
  expect(book.read('a', 300_000, 20_000).periods.slice(-4)).toMatchObject([
    { added: 9, started: 9, waitedMs: 90 },
    { added: 2, started: 2, waitedMs: 7 },
    { added: 1, started: 0, waitedMs: 0 },
    { added: 0, measuredMs: 5_000 },
  ])
})

test.each([
  { queues: MAX_ENTRIES / 10, kept: 10 },
  { queues: MAX_ENTRIES / 10 + 1, kept: 9 },
])('trend - $queues busy queues keep $kept samples', { tags: ['ci'] }, ({ queues, kept }) => {
  const book = new TrendBook()
  for (let sample = 0; sample <= 10; sample++) {
    const all = Array.from({ length: queues }, (_, i) => queue(String(i), sample))
    book.add(all, sample * 5_000)
  }
  expect(book.read('0', 300_000, 50_000).periods.filter(period => period !== null)).toHaveLength(kept)
})

test('trend - a sum has only the samples after its time', () => {
  const book = new TrendBook()
  for (const [n, added] of [100, 103, 110].entries()) book.add([queue('a', added)], n * 5_000)
  expect([4_999, 5_000, 10_000].map(fromMs => book.since('a', fromMs))).toMatchObject([
    { added: 10, measuredMs: 10_000 },
    { added: 7, measuredMs: 5_000 },
    undefined,
  ])
})
