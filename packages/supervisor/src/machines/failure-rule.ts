// Decides whether a release fails clearly more often than its predecessor. A fixed margin would reject good releases by chance,
// so the rule compares Wilson score intervals, which widen as the counts shrink.

import { describeSource, NO_OUTCOMES, type Tallies, type Tally } from './tallies.ts'

/** The outcomes before a restart, and those of its new replicas. @internal */
export interface Comparison {
  readonly before: Tallies
  readonly after: Tallies
}

export const MIN_FAILURES = 5
/** Fewer outcomes than this are no baseline, and prove no release. It is the smallest count whose interval can lie above one half. */
export const MIN_OUTCOMES = 10
/** The width of an interval, in standard deviations. */
const Z = 3
/** The gap between the two intervals. */
const MARGIN = 0.02
const LIMIT_WITHOUT_BASELINE = 0.5

export function isClearRise(before: Tally, after: Tally): boolean {
  if (after.failures < MIN_FAILURES) return false
  const limit = before.count < MIN_OUTCOMES ? LIMIT_WITHOUT_BASELINE : boundOf(before, Z) + MARGIN
  return boundOf(after, -Z) > limit
}

/** Describes the first source whose failures have clearly risen. @internal */
export function findRise(comparison: Comparison): string | undefined {
  const { before, after } = comparison
  const source = Object.keys(after).find(each => isClearRise(before[each] ?? NO_OUTCOMES, after[each]!))
  return source && `the new release fails more often: ${describeRates(source, comparison)}`
}

/** Whether the new replicas have had enough outcomes for the rule to reject a release that always fails. @internal */
export function canJudge({ after }: Comparison): boolean {
  return Object.values(after).some(({ count }) => count >= MIN_OUTCOMES)
}

/** Gives both rates of each source that the new replicas have served. @internal */
export function describeComparison(comparison: Comparison): string {
  const sources = Object.keys(comparison.after).sort((a, b) => (a < b ? 1 : -1))
  const rates = sources.map(source => describeRates(source, comparison))
  return rates.join('; ') || 'the new replicas have had no request and no task'
}

function describeRates(source: string, { before, after }: Comparison): string {
  const earlier = before[source]
  const baseline = earlier === undefined ? 'and there were none' : `against ${describeShare(earlier)}`
  return `${describeShare(after[source]!)} of the ${describeSource(source)} have failed, ${baseline} before the restart`
}

/** Returns a text such as `2.5 % (5 of 200)`. @internal */
export function describeShare({ count, failures }: Tally): string {
  const percent = (100 * failures) / count
  return `${Number(percent.toFixed(percent < 1 ? 2 : 1))} % (${failures} of ${count})`
}

/** Returns the upper end of the interval, or the lower end for a negative `z`. */
function boundOf({ count, failures }: Tally, z: number): number {
  const spread = z * Math.sqrt((failures * (count - failures)) / count + z ** 2 / 4)
  return (failures + z ** 2 / 2 + spread) / (count + z ** 2)
}
