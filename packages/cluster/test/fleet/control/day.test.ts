// @module-tag ci

import { readFileSync } from 'node:fs'
import { env, stdout } from 'node:process'
import { expect, test } from 'vitest'
import type { FrameItem } from '../../../src/queues/model/messages.ts'
import { SimulatedDay, type Period } from '../../support/simulated-day.ts'

const HOUR = 3_600
const atOnce = (count: number, item: FrameItem) => (second: number) =>
  Array(second === 0 ? count : 0).fill(item)
const trickle: Period['adds'] = (_, random) => (random() < 1 / 15 ? [0] : [])

const DAY: Record<string, Period> = {
  'a trickle that fills a third of one slot': { seconds: 8 * HOUR, taskSeconds: 5, adds: trickle },
  'a burst of 5,000 tasks of 20 s': { seconds: HOUR, taskSeconds: 20, adds: atOnce(5_000, 0) },
  'the trickle again': { seconds: 3 * HOUR, taskSeconds: 5, adds: trickle },
  'a backlog of 1,080 tasks with one order key': {
    seconds: 3 * HOUR,
    taskSeconds: 10,
    adds: atOnce(1_080, [0, { orderKey: 'k' }]),
  },
  'a pause, while the trickle goes on': { seconds: 2 * HOUR, taskSeconds: 5, isPaused: true, adds: trickle },
  'the end of the pause': { seconds: HOUR, taskSeconds: 5 },
  silence: { seconds: 6 * HOUR, taskSeconds: 5 },
}

test('scale - a day costs what docs/performance.md says, and aborts no task', () => {
  const day = new SimulatedDay({ min: 0, max: 10 })
  const periods = Object.entries(DAY).map(([name, period]) => ({ name, ...period, ...day.play(period) }))
  const sum = (field: 'seconds' | 'used' | 'ideal' | 'changes'): number =>
    periods.reduce((total, period) => total + period[field], 0)
  const most = (field: 'mostNodes' | 'wait' | 'lag'): number =>
    Math.max(...periods.map(period => period[field]))
  const whole = {
    ...{ name: 'the whole day', seconds: sum('seconds'), used: sum('used'), ideal: sum('ideal') },
    ...{ mostNodes: most('mostNodes'), changes: sum('changes'), wait: most('wait'), lag: most('lag') },
  }
  const rows = [...periods, whole].map(({ name, seconds, used, ideal, mostNodes, changes, wait, lag }) => {
    const numbers = [seconds / HOUR, used, ideal, mostNodes, changes, wait, lag]
    return `| ${[name, ...numbers.map(each => each.toLocaleString('en'))].join(' | ')} |`
  })
  if (env['CONCLAVE_LOGS'] !== undefined) stdout.write(`${rows.join('\n')}\n`)
  expect([day.abortedTasks, day.waiting, whole.seconds]).toEqual([0, 0, 24 * HOUR])
  expect(periods.map(({ mostNodes }) => mostNodes)).toEqual([1, 10, 1, 1, 1, 10, 0])
  const page = readFileSync(new URL('../../../../../docs/performance.md', import.meta.url), 'utf8')
  expect(page.replace(/ +/g, ' ')).toContain(rows.join('\n'))
})

test('scale - KEDA gets through the same day', { tags: ['full'] }, () => {
  const day = new SimulatedDay({ min: 0, max: 10 }, { keda: 'demand' })
  expect(Object.values(DAY).map(period => day.play(period).mostNodes)).toEqual([1, 10, 1, 1, 1, 10, 0])
  expect(day.waiting).toBe(0)
})

const PER_SECOND = { max: 1, durationMs: 1_000 }
const PACED = { taskSeconds: 60, limits: { rateLimit: PER_SECOND }, adds: atOnce(1_500, 0) }

/** The average number of pods with 20 slots, after a quarter of an hour. */
function settledPods(load: Omit<Period, 'seconds'>, keda: 'demand' | 'usableSlots' | undefined): number {
  const day = new SimulatedDay({ min: 0, max: 20 }, { slots: 20, keda })
  day.play({ ...load, seconds: 900 })
  return day.play({ ...load, seconds: 120 }).used / 120 / 20
}

test.for<[string, Omit<Period, 'seconds'>, number]>([
  ['long tasks under a rate limit', PACED, 3],
  [
    'long tasks under the rate limit of a key',
    { ...PACED, limits: { keyRateLimit: PER_SECOND }, adds: atOnce(1_500, [0, { key: 'k' }]) },
    3,
  ],
  ['a concurrency limit below the rate limit', { ...PACED, limits: { ...PACED.limits, concurrency: 30 } }, 2],
  [
    'short tasks under a rate limit',
    { taskSeconds: 10, limits: { rateLimit: { max: 100, durationMs: 60_000 } }, adds: atOnce(2_000, 0) },
    1,
  ],
  ['steady arrivals', { taskSeconds: 75, adds: () => [0] }, 4],
])('scale - both autoscalers settle within one pod for %s', ([, load, pods]) => {
  for (const keda of [undefined, 'demand'] as const)
    expect(settledPods(load, keda) - pods, keda).toBeOneOf([0, 1])
})

test("scale - the usable slots of a rate-limited backlog stay within the HPA's tolerance", () => {
  expect(settledPods(PACED, 'usableSlots')).toBe(1)
})
