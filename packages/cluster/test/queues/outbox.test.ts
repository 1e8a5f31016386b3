import { expect, test } from 'vitest'
import { BATCH_BYTES, refusalKindOf } from '../../src/queues/model/limits.ts'
import { encodeLines } from '../../src/queues/model/stored-lines.ts'
import { MAX_FRAME_ITEMS, Outbox, type Entry } from '../../src/queues/client/outbox.ts'

const HEAD = { producer: 1, number: 1, firstId: 100 }
const KINDS = { q: { queue: 'q', task: 't', attempts: 1 }, r: { queue: 'r', task: 't', attempts: 1 } }

function open() {
  const outbox = new Outbox()
  /** The id or the error of each line. */
  const answers: Record<string, unknown> = {}
  const push = (queue: 'q' | 'r' | 'command', line: string, waitMs = 1_000): void => {
    const what: Entry['what'] =
      queue === 'command' ? { type: 'send', id: 1, event: 'e' } : { kind: KINDS[queue], placing: undefined }
    const answer = (value: unknown): void => void (answers[line] = value)
    const state = { waitMs, atMs: 0, isOver: false, isSent: false }
    outbox.push({ what, line, ...state, resolve: answer, reject: answer })
  }
  return { outbox, answers, push, cut: (nowMs = 0) => outbox.cut(HEAD, nowMs)?.lines }
}

test('outbox - adds that have found no room wait in their order, and other queues and commands pass', () => {
  const { outbox, answers, push, cut } = open()
  for (const line of ['q1', 'q2', 'q3']) push('q', line)
  push('r', 'r1')
  expect(cut()).toEqual(['q1', 'q2', 'q3', 'r1'])
  push('q', 'q4')
  outbox.answered([[1, 'full', 'no room']], 0)
  expect(answers).toEqual({ q1: 100, r1: 103 })
  push('r', 'r2')
  push('command', 'c')
  expect(cut()).toEqual(['c', 'r2'])
  outbox.answered([], 0)
  expect(cut(outbox.readyAtMs)).toEqual(['q2', 'q3', 'q4'])
})

test('outbox - asks a queue that stays full with one task, ever more rarely, and then gives its reason', () => {
  const { outbox, answers, push, cut } = open()
  for (const line of ['a', 'b']) push('q', line)
  const frames: [atMs: number, items: number][] = []
  for (let nowMs = 0; !outbox.isEmpty; outbox.expire((nowMs = outbox.readyAtMs))) {
    frames.push([nowMs, cut(nowMs)!.length])
    outbox.answered([[0, 'full', 'no room']], nowMs)
  }
  expect(frames.map(([atMs]) => atMs)).toEqual([0, 10, 30, 70, 150, 310, 560, 810])
  expect(frames.map(([, items]) => items)).toEqual([2, 2, 1, 1, 1, 1, 1, 1])
  const refusal = { message: "the queue 'q' is full: no room", outcome: 'not-applied' }
  expect(answers).toMatchObject({ a: refusal, b: refusal })
})

test.for(['waits', 'is in flight'])(
  'outbox - an add times out while a more patient add before it %s',
  what => {
    const { outbox, answers, push, cut } = open()
    push('q', 'patient', Infinity)
    cut()
    outbox.answered([[0, 'full', 'no room']], 0)
    if (what === 'is in flight') cut(10)
    push('q', 'hasty', 200)
    push('q', 'later', 400)
    outbox.expire(199)
    expect(answers).toEqual({})
    outbox.expire(200)
    expect(answers).toEqual({
      hasty: expect.objectContaining({ code: 'QUEUE_FULL', outcome: 'not-applied' }),
    })
    outbox.expire(400)
    expect(Object.keys(answers)).toEqual(['hasty', 'later'])
  },
)

test('outbox - a timeout says whether the add may have been applied', () => {
  const { outbox, answers, push } = open()
  push('q', 'sent')
  outbox.cut(HEAD, 0)!.entries[0]!.isSent = true
  push('q', 'unsent')
  outbox.expire(999)
  expect(answers).toEqual({})
  outbox.expire(1_000)
  outbox.answered([], 1_001)
  expect(answers).toMatchObject({ sent: { outcome: 'unknown' }, unsent: { outcome: 'not-applied' } })
  expect(outbox.isEmpty).toBe(true)
})

test('outbox - no add times out while its queue takes earlier adds', () => {
  const { outbox, answers, push, cut } = open()
  for (let index = 0; index < 3 * MAX_FRAME_ITEMS; index++) push('q', String(index))
  for (let nowMs = 900; cut(nowMs) !== undefined; nowMs += 900) {
    outbox.expire(nowMs)
    outbox.answered([], nowMs)
  }
  expect(Object.values(answers).filter(Number.isInteger)).toHaveLength(3 * MAX_FRAME_ITEMS)
})

test('outbox - bounds a frame by its bytes, and lets the queues take turns', () => {
  const { outbox, push } = open()
  for (let count = 0; count < 4; count++) push('q', '€'.repeat(40_000))
  push('r', 'small')
  const batch = outbox.cut(HEAD, 0)!
  expect(batch.lines).toHaveLength(2)
  expect(encodeLines(batch.frame, batch.lines).length).toBeLessThan(BATCH_BYTES)
  outbox.answered([], 0)
  expect(outbox.cut(HEAD, 0)!.lines[0]).toBe('small')
})

test('outbox - no add times out while an equally patient add before it asks the full queue', () => {
  const { outbox, answers, push, cut } = open()
  push('q', 'first')
  cut()
  outbox.answered([[0, 'full', 'no room']], 0)
  cut(10)
  push('q', 'second')
  outbox.expire(1_000)
  expect(answers).toEqual({})
  outbox.answered([[0, 'full', 'no room']], 1_001)
  outbox.expire(1_001)
  expect(Object.keys(answers)).toEqual(['first', 'second'])
})

test('outbox - an add is over with its answer, so that the upload of its input can end', () => {
  const { outbox, push } = open()
  for (const line of ['taken', 'refused']) push('q', line)
  const { entries } = outbox.cut(HEAD, 0)!
  outbox.answered([[1, 'full', 'no room']], 0)
  expect(entries.map(({ isOver }) => isOver)).toEqual([true, false])
})

test.for([
  ['the cluster has 1000 queues with tasks or settings', 'queues'],
  ['the cluster has tasks with 10000 different combinations of queue, name and labels', 'kinds'],
  ['the hub has refused the options of this task: pass them as plain values', 'malformed'],
  ['any other reason', 'room'],
])('outbox - a released leader\'s refusal "%s" has the kind %s', ([reason, kind]) => {
  expect(refusalKindOf(reason)).toBe(kind)
})
