import { expect, test } from 'vitest'
import {
  canJudge,
  describeComparison,
  findDoubt,
  isClearRise,
  warnsOfFailures,
} from '../../src/machines/failure-rule.ts'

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

test.each([
  [undefined, tally(9, 9), true],
  [undefined, tally(1, 20), false],
  [tally(0, 1_000), tally(4, 10), true],
  [tally(50, 1_000), tally(7, 100), false],
  [tally(10, 10), tally(9, 9), false],
])('failure rule - after %j, the outcomes %j raise a doubt: %s', (before, after, isDoubt) => {
  const doubt = findDoubt({ before: before ? { tasks: before } : {}, after: { tasks: after } })
  expect(warnsOfFailures(doubt ?? '')).toBe(isDoubt)
})
