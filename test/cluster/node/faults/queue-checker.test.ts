import { expect, test } from 'vitest'
import { checkQueues } from './support/queue-checker.ts'
import { QueueHistory, type QueueEntry } from './support/queue-history.ts'

const added = (serial: number): QueueEntry => ({ type: 'add', serial, key: 'k', outcome: 'added' })
const began = (serial: number, taskId = `1-${serial}`): QueueEntry => ({ type: 'began', serial, taskId })
const succeeded = (serial: number): QueueEntry[] => [
  { type: 'ended', serial },
  { type: 'outcome', serial, value: serial },
]
const whole = (serial: number): QueueEntry[] => [added(serial), began(serial), ...succeeded(serial)]

function problemsOf(count: number, ...entries: QueueEntry[]): readonly string[] {
  const history = new QueueHistory()
  for (const entry of entries) history.add(entry)
  history.add({ type: 'totals', added: count, succeeded: count })
  return checkQueues(history).map(problem => problem.split(':')[0]!)
}

test('queue checker - accepts a late attempt, and an add in doubt that has run or not', () => {
  const unknown = (serial: number): QueueEntry => ({ type: 'add', serial, key: 'k', outcome: 'unknown' })
  expect(problemsOf(3, ...whole(1), ...whole(2), began(1), unknown(3), unknown(4), began(4))).toEqual([])
})

test('queue checker - finds lost, repeated and refused adds', () => {
  expect(problemsOf(0, added(1))).toEqual(['lost or wrong'])
  expect(problemsOf(2, ...whole(1), began(1, '1-9'))).toEqual(['added twice', 'miscounted'])
  const refused: QueueEntry = { type: 'add', serial: 1, key: 'k', outcome: 'not-applied' }
  expect(problemsOf(1, refused, began(1))).toEqual(['refused, but added'])
})

test('queue checker - finds a task that overtakes an earlier task of its key', () => {
  expect(problemsOf(2, added(1), began(1), ...whole(2), ...succeeded(1))).toEqual(['out of order'])
})

test('queue checker - finds a step with two values', () => {
  const saw = (value: string): QueueEntry => ({ type: 'saw', serial: 1, name: 'the step', value })
  expect(problemsOf(0, saw('a'), saw('a'))).toEqual([])
  expect(problemsOf(0, saw('a'), saw('b'))).toEqual(['recorded twice'])
})
