// Measures the judge on seeded traffic: a baseline of five minutes, and a bake of two. Each row prints its figures.
// @module-tag ci

import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { outcomesOfTasks } from '../../src/machines/outcomes.ts'
import { BASELINE_MS } from '../../src/machines/release-evidence.ts'
import { ReleaseJudge } from '../../src/machines/release-judge.ts'
import { releaseAt } from './script.ts'

const RUNS = Number(process.env['CONCLAVE_SEEDS'] ?? 200)
const BAKE_S = 120

interface Pattern {
  /** The share of requests that fail independently. */
  readonly share?: number
  /** On average, a burst begins this often. It fails every request. */
  readonly everyS?: number
  readonly burstS?: number
  readonly isDown?: (second: number) => boolean
}

/** Returns the second in which the judge rejects the release. A suspicion extends the bake. */
function secondOfRejection(
  seed: number,
  perSecond: number,
  before: Pattern,
  after: Pattern,
  hasOldReplicas: boolean,
): number | undefined {
  const random = seededRandom(seed)
  const release = releaseAt('v2')
  const judge = new ReleaseJudge()
  let burstLeft = 0
  const serve = (second: number, { share = 0, everyS = Infinity, burstS = 1, isDown }: Pattern): void => {
    const count = Math.min(Math.ceil(perSecond), (hasOldReplicas && judge.samplesPerSecond) || Infinity)
    if (burstLeft <= 0 && random.float() < 1 / everyS) burstLeft = burstS
    let failures = burstLeft-- > 0 || isDown?.(second) ? count : 0
    if (failures === 0 && share > 0)
      for (let index = 0; index < count; index++) failures += Number(random.float() < share)
    if (second % Math.ceil(1 / perSecond) === 0)
      judge.count(release, outcomesOfTasks({ requests: { count, failures } }), second * 1_000)
  }
  for (let second = 1 - BASELINE_MS / 1_000; second <= 0; second++) serve(second, before)
  judge.setRestarting(true, 0)
  judge.begin(release, { bakeMs: BAKE_S * 1_000 }, 0)
  for (let second = 1; second <= BAKE_S || judge.suspect !== undefined; second++) {
    serve(second, after)
    if (judge.findRise(second * 1_000, false) !== undefined) return second
  }
  return undefined
}

/** With `hasOldReplicas`, a suspect gets only its samples. */
function measure(name: string, perSecond: number, before: Pattern, after: Pattern, hasOldReplicas = false) {
  const seconds = Array.from(
    { length: RUNS },
    (_, seed) => secondOfRejection(seed + 1, perSecond, before, after, hasOldReplicas) ?? [],
  )
    .flat()
    .sort((a, b) => a - b)
  const [share, medianS] = [seconds.length / RUNS, seconds[seconds.length >> 1]]
  const times = medianS === undefined ? '' : `, median ${medianS} s, at most ${seconds.at(-1)} s`
  process.stdout.write(
    `${name} at ${perSecond}/s${hasOldReplicas ? ' beside old replicas' : ''}: ${(100 * share).toFixed(1)} % rejected${times}\n`,
  )
  return { share, medianS }
}

test.each<[string, Pattern, number[], number]>([
  ['1 % fail evenly', { share: 0.01 }, [1, 10, 100], 0],
  ['5 % fail evenly', { share: 0.05 }, [1, 10, 100], 0.003],
  ['30 % fail evenly', { share: 0.3 }, [1, 10, 100], 0.01],
  ['one bad second in ten', { everyS: 10 }, [10, 200], 0.02],
  ['5 % fail evenly, and one bad second per minute', { share: 0.05, everyS: 60 }, [10, 200], 0.02],
  ['one bad second per minute', { everyS: 60 }, [10, 200], 0.01],
  ['three bad seconds every two minutes', { everyS: 120, burstS: 3 }, [10, 200], 0.02],
])('false alarms - are rare for a good release: %s', (name, pattern, rates, limit) => {
  for (const perSecond of rates)
    for (const hasOldReplicas of [false, true])
      expect(measure(name, perSecond, pattern, pattern, hasOldReplicas).share).toBeLessThanOrEqual(limit)
})

test.each<[string, Pattern, Pattern, number[], number]>([
  ['all fail', {}, { share: 1 }, [1, 10, 200], 15],
  ['all fail, after usual bursts', { everyS: 60 }, { share: 1 }, [10, 200], 15],
  ['a quarter fails', {}, { share: 0.25 }, [10, 200], 15],
  ['a quarter fails, with usual bursts', { everyS: 60 }, { share: 0.25, everyS: 60 }, [10, 200], 15],
  ['a tenth fails', {}, { share: 0.1 }, [10, 200], 15],
  ['a tenth fails, after 1 %', { share: 0.01 }, { share: 0.1 }, [10], 45],
  ['all fail in sparse traffic', {}, { share: 1 }, [0.2], 30],
  ['two seconds of five fail', {}, { isDown: second => second % 5 < 2 }, [10, 200], 20],
  [
    'two seconds of five fail, after usual bursts',
    { everyS: 60 },
    { isDown: second => second % 5 < 2 },
    [10],
    45,
  ],
])('detection - rejects every bad release: %s', (name, before, after, rates, limitS) => {
  for (const perSecond of rates)
    for (const hasOldReplicas of [false, true]) {
      const { share, medianS } = measure(name, perSecond, before, after, hasOldReplicas)
      expect(share).toBe(1)
      expect(medianS).toBeLessThanOrEqual(limitS)
    }
})

test('detection - nearly always finds a quarter of failures at one request per second', () => {
  const { share } = measure('a quarter fails, after 1 %', 1, { share: 0.01 }, { share: 0.25 })
  expect(share).toBeGreaterThanOrEqual(0.99)
})
