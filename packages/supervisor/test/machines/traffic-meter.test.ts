import { expect, test } from 'vitest'
import { bucketOf, percentileOf, sumLatencies } from '../../src/machines/latencies.ts'
import {
  FIRST_REPORT_DELAY_MS,
  MAX_QUEUES,
  REPEATED_FAILURE_MS,
  REPORT_INTERVAL_MS,
} from '../../src/machines/traffic-meter.ts'
import { Script } from './script.ts'

const reportsOf = (script: Script): number => script.effects.filter(({ type }) => type === 'metered').length
const ATTEMPT = {
  type: 'attempts',
  count: 1,
  failures: 0,
  hasSucceeded: true,
  hasFailedAgain: false,
  atMs: 7,
} as const

test('traffic - is reported soon, then every ten seconds, and never while the program is idle', () => {
  const script = Script.with(1)
  script.wait(60_000)
  script.answer(1, 10, 1)
  script.wait(FIRST_REPORT_DELAY_MS - 1)
  expect([script.views.traffic, reportsOf(script)]).toEqual([undefined, 0])
  script.wait(1)
  const first = script.views.traffic
  expect(first).toMatchObject({ spanMs: 2_000, tallies: { requests: { count: 10, failures: 1 } } })
  script.answer(1, 10)
  script.wait(REPORT_INTERVAL_MS - 1)
  expect(script.views.traffic).toBe(first)
  script.wait(3_600_000)
  expect([script.views.traffic!.tallies, reportsOf(script)]).toEqual([{}, 3])
})

test('traffic - counts the queues beyond the limit together', () => {
  const script = Script.with(1)
  for (let index = 0; index < MAX_QUEUES + 2; index++) script.report(1, { ...ATTEMPT, queue: `q${index}` })
  script.wait(FIRST_REPORT_DELAY_MS)
  const { tallies, hasRequests } = script.views.traffic!
  expect([Object.keys(tallies).length, tallies['tasks']!.count, hasRequests]).toEqual([
    MAX_QUEUES + 1,
    2,
    false,
  ])
})

test('traffic - forgets a repeated failure after two minutes', () => {
  const script = Script.with(1)
  script.report(1, { ...ATTEMPT, queue: 'mail', count: 0, hasSucceeded: false, hasFailedAgain: true })
  script.wait(REPEATED_FAILURE_MS)
  expect(script.views.traffic).toMatchObject({ tallies: {}, failedAgainAtMs: { 'queue:mail': 7 } })
  script.wait(REPORT_INTERVAL_MS)
  expect([script.views.traffic!.failedAgainAtMs, script.machine.wakeAtMs]).toEqual([{}, undefined])
})

test('latencies - the percentiles of added histograms are within 15 %', () => {
  for (const ms of [0.2, 1, 3.3, 48, 999, 75_000]) {
    const sum = sumLatencies([{ [bucketOf(ms)]: 98 }, { [bucketOf(10 * ms)]: 2 }])
    expect(Math.abs(percentileOf(sum, 0.5)! / ms - 1)).toBeLessThan(0.15)
    expect(Math.abs(percentileOf(sum, 0.99)! / (10 * ms) - 1)).toBeLessThan(0.15)
  }
  expect([bucketOf(0), bucketOf(Infinity), percentileOf({}, 0.5)]).toEqual([0, 119, undefined])
})
