import { seededRandom } from '@conclave/testing'
import { expect, test } from 'vitest'
import { canJudge, describeComparison, isClearRise } from '../../src/machines/failure-rule.ts'
import { BASELINE_MS, ReleaseJudge } from '../../src/machines/release-judge.ts'
import { releaseAt } from './script.ts'

const tally = (failures: number, count: number) => ({ count, failures })

test.each([
  ['four failures are too few', tally(0, 10_000), tally(4, 4), false],
  ['five are enough', tally(0, 10_000), tally(5, 5), true],
  ['a rise within two points is none', tally(0, 1e6), tally(19_000, 1e6), false],
  ['a rise above them is one', tally(0, 1e6), tally(21_000, 1e6), true],
  ['without a baseline, nine failures do not exceed one half', tally(0, 0), tally(9, 9), false],
  ['ten do', tally(0, 0), tally(10, 10), true],
  ['one half does not', tally(0, 0), tally(5_000, 10_000), false],
  ['a tiny baseline counts as none', tally(0, 2), tally(10, 10), true],
  ['nothing exceeds a release that always fails', tally(10, 10), tally(1_000, 1_000), false],
])('failure rule - %s', (_, before, after, isRise) => expect(isClearRise(before, after)).toBe(isRise))

test('failure rule - needs ten outcomes of one source to judge, and gives both rates', () => {
  const before = { requests: tally(1, 3_000) }
  const after = { 'queue:mail': tally(0, 9), requests: tally(3, 9) }
  expect([canJudge({ before, after }), canJudge({ before, after: { tasks: tally(0, 10) } })]).toEqual([
    false,
    true,
  ])
  expect(describeComparison({ before, after })).toBe(
    '33.3 % (3 of 9) of the requests have failed, against 0.03 % (1 of 3000) before the restart; ' +
      '0 % (0 of 9) of the tasks of the queue mail have failed, and there were none before the restart',
  )
})

/** Returns the second of a two-minute bake in which one of three hosts rejects the release. */
function secondOfRejection(
  seed: number,
  perSecond: number,
  [before, after]: readonly number[],
): number | undefined {
  const random = seededRandom(seed)
  const release = releaseAt('v2')
  const draw = (seconds: number, rate: number) => {
    let failures = 0
    for (let index = 0; index < seconds * perSecond; index++) failures += Number(random.float() < rate)
    return { requests: tally(failures, seconds * perSecond) }
  }
  const judges = [0, 1, 2].map(() => new ReleaseJudge())
  for (const judge of judges) {
    judge.count(undefined, draw(BASELINE_MS / 1_000, before!), 0)
    judge.setRestarting(true, 0)
    judge.begin(release, 0)
  }
  for (let second = 1; second <= 120; second++)
    for (const judge of judges) {
      judge.count(release, draw(1, after!), second * 1_000)
      if (judge.findRise(second * 1_000, false) !== undefined) return second
    }
  return undefined
}

const RUNS = 200
const rejections = (perSecond: number, rates: readonly number[]): number[] =>
  Array.from({ length: RUNS }, (_, seed) => secondOfRejection(seed + 1, perSecond, rates) ?? []).flat()

test.each([
  [0.01, 0],
  [0.05, 0.01],
  [0.3, 0.03],
])(
  'failure rule - a steady failure rate of %d causes a share of at most %d false alarms',
  { tags: ['ci'] },
  (rate, share) => {
    for (const perSecond of [1, 10, 100])
      expect(rejections(perSecond, [rate, rate]).length).toBeLessThanOrEqual(share * RUNS)
  },
)

test.each([
  [10, 0.1, 60],
  [1, 0.25, 90],
  [1, 1, 5],
  [100, 1, 1],
])(
  'failure rule - at %d requests per second, a rise from 0.01 to %d is found within %d s',
  { tags: ['ci'] },
  (perSecond, rate, seconds) => {
    const found = rejections(perSecond, [0.01, rate])
    expect(found).toHaveLength(RUNS)
    expect(Math.max(...found)).toBeLessThanOrEqual(seconds)
  },
)
