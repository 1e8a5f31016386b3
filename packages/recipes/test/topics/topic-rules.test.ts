import { expect, test } from 'vitest'
import {
  batchesToTrim,
  budgetFor,
  continues,
  endOf,
  isSound,
  nextWriteAtMs,
  pollIntervalMs,
  readLimitAfter,
  sizeCapOf,
} from '../../src/topics/topic-rules.ts'

const logOf = (end, mzxid = 9n) => ({
  czxid: 1n,
  ctime: 1,
  mzxid,
  mtime: 2,
  version: end,
  numChildren: 1,
  cversion: 2 * end - 1,
})

test('topic rules - a log is replaced before its counter overflows', () => {
  expect([1e9 - 1, 1e9].map(end => isSound(logOf(end), { first: end - 1, end, bytes: 0 }))).toEqual([
    true,
    false,
  ])
})

test('topic rules - a log that went back in time is no continuation', () => {
  const logs = [logOf(5), logOf(6, 10n), logOf(4, 8n), logOf(5, 10n), { ...logOf(6), ctime: 3 }]
  expect(logs.map(log => continues(log, endOf(logOf(5))))).toEqual([true, true, false, false, false])
})

test('topic rules - only a total above the budget caps the topics', () => {
  const rest = budgetFor(2) - 100
  expect([sizeCapOf([rest, 100]), sizeCapOf([rest + 1, 100])]).toEqual([Infinity, rest])
})

test('topic rules - other publishers, many subscribers and slow links throttle a client', () => {
  expect([1, 10, 1_000].map(batches => nextWriteAtMs(0, batches, 100, 0))).toEqual([5, 50, 500])
  expect([20, 100, 5_000].map(subscribers => pollIntervalMs(subscribers, 1))).toEqual([2, 120, 500])
  expect([1, 50, 260].map(tookMs => readLimitAfter(65_536, tookMs) / 1_024)).toEqual([256, 128, 64])
})

test('trim - it reads no batch within the limit, at least one above it, and none beyond the end', () => {
  const record = { first: 100, end: 200, bytes: 1_000 }
  expect([1_000, 999, 900, 0].map(maxBytes => batchesToTrim(record, maxBytes))).toEqual([0, 1, 20, 100])
})
