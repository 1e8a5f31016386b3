import { VirtualClock } from '@conclave/testing'
import { expect, test } from 'vitest'
import { ATTEMPT_REPORT_INTERVAL_MS, AttemptCounter } from '../../src/run/attempt-counter.ts'
import { INTERRUPTED } from '../../src/run/interruptions.ts'

const ended = (queue: string | undefined, number: number, end: string, json = '{}') =>
  ({ attempt: { spec: { queue }, number }, end, json }) as never

test('attempt counter - counts first attempts by queue, and only notes the later ones', async () => {
  const clock = new VirtualClock()
  const reports: object[] = []
  const counter = new AttemptCounter(clock, report => reports.push(report))
  counter.add([
    ended('a', 1, 'succeeded'),
    ended('a', 1, 'failed'),
    ended('a', 1, 'unrecoverable'),
    ended('a', 2, 'failed'),
  ])
  counter.add([
    ended('b', 3, 'failed'),
    ended(undefined, 2, 'succeeded'),
    ended('c', 1, INTERRUPTED.end, INTERRUPTED.json),
  ])
  await clock.advance(10 * ATTEMPT_REPORT_INTERVAL_MS)
  expect(reports).toMatchObject([
    { queue: 'a', count: 3, failures: 2, hasSucceeded: true, hasFailedAgain: false },
    { queue: 'b', count: 0, failures: 0, hasSucceeded: false, hasFailedAgain: true },
    { queue: undefined, count: 0, failures: 0, hasSucceeded: true, hasFailedAgain: false },
  ])
})
