import { expect, test } from 'vitest'
import { OutcomePacker, readOutcomes, type Outcome } from '../../src/queues/ledger/outcomes/outcome.ts'
import { decodeRecords, encodeRecord, type LogRecord } from '../../src/queues/ledger/records.ts'

test('a commit leaves out only the records that follow from the line before', () => {
  const records: LogRecord[] = [
    ['add', 7, 0],
    ['add', 8, 0],
    ['add', 9, 0],
    ['add', 10, 1],
    ['add', 11, 1, 0, 'key'],
    ['add', 12, 1],
    ['end', 13, 'succeeded'],
    ['end', 14, 'succeeded'],
    ['end', 15, 'cancelled'],
    ['end', 17, 'cancelled'],
    ['park', 18, 1],
    ['park', 19, 1],
  ]
  const heads = records.map((record, at) => encodeRecord(record, records[at - 1]))

  expect(heads.flatMap((head, at) => (head === '' ? at : []))).toEqual([1, 2, 7])
  expect([...decodeRecords(heads.map((head, at) => `${head}\t${at}`))]).toEqual(
    records.map((record, at) => [record, String(at)]),
  )
})

test('a line without a record is damaged unless an add or an end precedes it', () => {
  expect(() => [...decodeRecords(['\t1'])]).toThrow(SyntaxError)
  expect(() => [...decodeRecords(['["time",5]\t', '\t1'])]).toThrow(SyntaxError)
})

test('each outcome of a page can be read alone, also if it shares its numbers with others', () => {
  const first: Outcome = {
    id: 0,
    name: { queue: 'mail', task: 'send' },
    status: 'succeeded',
    value: '',
    attempts: 1,
    addedAtMs: 10,
    endedAtMs: 20,
    expiresAtMs: 500,
    flow: undefined,
  }
  const changes: Partial<Outcome>[] = [
    { flow: { parentId: 3 } },
    { name: { queue: 'mail', task: 'bounce' } },
    { status: 'failed' },
    { attempts: 2 },
    { addedAtMs: 11 },
    { endedAtMs: 21 },
    { expiresAtMs: 501 },
  ]
  const outcomes = changes
    .flatMap(change => [first, { ...first, ...change }, { ...first, ...change }])
    .map((outcome, id) => ({ ...outcome, id, value: `"ü${id}"` }))
  const packer = new OutcomePacker(100)
  for (const outcome of outcomes) packer.add(outcome, 100_000)

  for (const outcome of outcomes)
    expect(readOutcomes(packer.encode(), '/page', new Set([outcome.id])).outcomes).toEqual([outcome])
})
