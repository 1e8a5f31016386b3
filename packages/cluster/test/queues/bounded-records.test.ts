import { expect, test } from 'vitest'
import { addNote, MAX_HISTORY_BYTES, type History } from '../../src/queues/ledger/tasks/history.ts'
import { RangeCover } from '../../src/queues/ledger/structures/id-ranges.ts'
import { bareMachine, failure } from '../support/queues/bare-machine.ts'

test('history - drops whole notes from its middle if nothing else can shrink', () => {
  const history: History = { notes: [], bytes: 0 }
  const error = { name: 'Error', message: 'x'.repeat(MAX_HISTORY_BYTES / 3) }
  for (const attempt of [1, 2, 3]) addNote(history, { type: 'attempt', attempt, state: 'failed', error })
  expect(history.notes).toMatchObject([{ attempt: 1 }, { type: 'omitted', count: 1 }, { attempt: 3 }])
})

test('history - stores a repeated error once, and shows it for each attempt', () => {
  const { add, start, clock, machine, flush, lines, info } = bareMachine()
  const [id] = add([0])
  for (const _attempt of [1, 2]) {
    start()!(failure('refused'))
    clock.nowMs += 3_600_000
    machine.advance(() => new Map())
    flush()
  }
  expect(lines.filter(line => line.includes('"note"') && line.includes('refused'))).toHaveLength(1)
  expect(info(id!).history).toMatchObject(Array(2).fill({ error: { message: 'refused' } }))
})

test('ranges of ids - close their narrowest gap only beyond the limit', () => {
  const cover = new RangeCover(2)
  expect([10, 50, 55].map(id => (cover.add(id, id), cover.ranges.join(' ')))).toEqual([
    '10,10',
    '10,10 50,50',
    '10,10 50,55',
  ])
})
