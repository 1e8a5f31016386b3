import { expect, test } from 'vitest'
import { decodeUsage, digestOf, encodeUsage, NO_TALLY, NO_USAGE } from '../../src/queues/model/inbox-usage.ts'
import { CAPACITY, MAX_KINDS, TASK_BYTES } from '../../src/queues/model/limits.ts'
import {
  InboxRoom,
  MAX_INBOX_BYTES,
  MAX_INBOX_FRAMES,
  MAX_INBOX_KINDS,
} from '../../src/queues/client/inbox-room.ts'

const add = (task = 'work', line = 'null') => ({
  what: { kind: { queue: 'q', task, attempts: 1 }, placing: undefined },
  line,
})
const PAUSE = { what: { type: 'configure', queue: 'q', changes: { isPaused: true } }, line: '' } as const
const usageOf = (bytes: number, maxBytes: number, serial = 0) => ({
  ...NO_USAGE,
  serial,
  queues: { [digestOf('q')]: [bytes, maxBytes] as const },
})
const tallyOf = (unread: object) => ({
  serial: 1,
  queues: { [digestOf('q')]: { serial: 1, tasks: 1, frameBytes: 0, bytes: 0, kinds: [], ...unread } },
})

test.for([
  [
    'frames',
    (more: number) => new InboxRoom(NO_USAGE, NO_TALLY, MAX_INBOX_FRAMES - 1 + more),
    '10000 batches',
  ],
  [
    'bytes',
    (more: number) => new InboxRoom(NO_USAGE, tallyOf({ frameBytes: MAX_INBOX_BYTES - 1 + more }), 1),
    '64 MiB',
  ],
  [
    'maxBytes',
    (more: number) => new InboxRoom(usageOf(600, 1_000), tallyOf({ bytes: 399 + more }), 1),
    'maxBytes of 1000',
  ],
  [
    'the cluster',
    (more: number) => new InboxRoom({ ...NO_USAGE, fill: 0.999 + more / 1_000 }, NO_TALLY, 0),
    'all queues together',
  ],
  [
    'the bytes of the cluster',
    (more: number) => {
      const fill = 1 - (1_000_000 + 1_000 * TASK_BYTES) / CAPACITY.bytes
      return new InboxRoom({ ...NO_USAGE, fill }, tallyOf({ tasks: 1_000, frameBytes: 999_999 + more }), 1)
    },
    'all queues together',
  ],
  [
    'kinds',
    (more: number) => new InboxRoom({ ...NO_USAGE, kinds: MAX_KINDS + more }, NO_TALLY, 0),
    'combinations',
  ],
] as const)(
  'inbox room - takes an add just below the limit of %s, and only a command at it',
  ([, roomOf, reason]) => {
    expect(roomOf(0).take(add())).toBeUndefined()
    expect(roomOf(1).take(add())).toContain(reason)
    expect(roomOf(1).take(PAUSE)).toBeUndefined()
  },
)

test('inbox room - refuses commands beyond their reserve', () => {
  expect(new InboxRoom(NO_USAGE, NO_TALLY, 11_249).take(PAUSE)).toBeUndefined()
  expect(new InboxRoom(NO_USAGE, NO_TALLY, 11_250).take(PAUSE)).toContain('the inbox has')
})

test('inbox room - counts each kind once', { tags: ['ci'] }, () => {
  const room = new InboxRoom(NO_USAGE, NO_TALLY, 0)
  for (let at = 0; at < MAX_INBOX_KINDS; at++) expect(room.take(add(`task${at}`))).toBeUndefined()
  const next = new InboxRoom(NO_USAGE, decodeUsage(Buffer.from(encodeUsage(room.tally)), NO_TALLY), 1)
  expect(next.take(add('task7'))).toBeUndefined()
  expect(next.take(add('another'))).toContain('2000 different combinations')
})

test('inbox room - takes any number of priorities', () => {
  const room = new InboxRoom(NO_USAGE, NO_TALLY, 0)
  const { what, line } = add()
  for (let priority = 0; priority <= MAX_INBOX_KINDS; priority++)
    expect(room.take({ what: { ...what, kind: { ...what.kind, priority } }, line })).toBeUndefined()
})

test('inbox room - forgets what a leader has read', () => {
  const full = tallyOf({ bytes: 1_000 })
  expect(new InboxRoom(usageOf(0, 1_000), full, 1).take(add())).toContain('maxBytes')
  expect(new InboxRoom(usageOf(0, 1_000, 1), full, 1).take(add())).toBeUndefined()
  expect(new InboxRoom(usageOf(0, 1_000), full, 0).take(add())).toBeUndefined()
})

test('inbox room - takes an unreadable record for an empty one', () => {
  for (const data of ['nonsense', '{"format":99}\n'])
    expect(decodeUsage(Buffer.from(data), NO_TALLY)).toBe(NO_TALLY)
})
