import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { GatheredResults } from '../../src/base/link/gathered-results.ts'
import { isBrief } from '../../src/base/tasks/outcome.ts'

function start() {
  const clock = new VirtualClock()
  const sent: string[] = []
  const link = new GatheredResults(clock, (message, lines) => {
    if (message.type === 'results') expect(message.items.map(([index]) => `${index}`)).toEqual(lines)
    sent.push([message.type, ...lines].join(' '))
  })
  const report = (index: number, mayWait: boolean, { end = 'succeeded', ...more } = {}) =>
    link.send({ type: 'results', jobId: 'j', items: [[index, 1, end, 0]], ...more }, [`${index}`], mayWait)
  return { clock, sent, link, report }
}

test('gathered results - leave in one message with the first result that may not wait', () => {
  const { sent, report } = start()
  for (const index of [1, 2, 3, 4]) report(index, index < 3)
  expect(sent).toEqual(['results 1 2 3', 'results 4'])
})

test('gathered results - leave by themselves if the next task takes long', async () => {
  const { clock, sent, report } = start()
  report(1, true)
  expect(sent).toEqual([])
  await clock.advance(1)
  expect(sent).toEqual(['results 1'])
})

test.for([{ end: 'returned' }, { end: 'failed' }, { jobId: 'other' }, { submittedAtMs: 1 }, { pool: 'p' }])(
  'gathered results - come before a result with %o, and do not join it',
  more => {
    const { sent, report } = start()
    report(1, true)
    report(2, false, more)
    expect(sent).toEqual(['results 1', 'results 2'])
  },
)

test('gathered results - come before the answer to a recall', () => {
  const { sent, link, report } = start()
  report(1, true)
  link.send({ type: 'recalled' }, [], false)
  expect(sent).toEqual(['results 1', 'recalled'])
})

test('only a success below a quarter of a millisecond is brief', () => {
  const ends = [
    ['succeeded', 0.249],
    ['succeeded', 0.25],
    ['failed', 0],
  ] as const
  expect(ends.map(([end, runMs]) => isBrief({ end, runMs }))).toEqual([true, false, false])
})
