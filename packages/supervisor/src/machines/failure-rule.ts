// Decides whether a release fails clearly more often than its predecessor. A fixed margin would reject good releases by chance,
// so the rule compares Wilson score intervals, which widen as the counts shrink. It treats outcomes as independent, so it is quick,
// but a single burst satisfies it. `burst-rule.ts` builds on it.

import { describeSource, NO_OUTCOMES, REQUESTS, type Tallies, type Tally } from './tallies.ts'

/** The outcomes before a restart, and those of its new replicas. @internal */
export interface Comparison {
  readonly before: Tallies
  readonly after: Tallies
  /** Some of the new replicas' requests have failed only by waiting. */
  readonly hasWaits?: boolean | undefined
}

export const MIN_FAILURES = 5
/** Fewer outcomes than this are no baseline, and prove no release. It is the smallest count whose interval can lie above one half. @internal */
export const MIN_OUTCOMES = 10
/** The width of an interval, in standard deviations. */
const Z = 3
/** The gap between the two intervals. */
const MARGIN = 0.02
const LIMIT_WITHOUT_BASELINE = 0.5
/** A doubt only causes a warning, so it needs less evidence. */
const DOUBT_Z = 1
const DOUBT_WITHOUT_BASELINE = 0.25

const RISE = 'the new release fails more often'
const DOUBT = 'the new release may fail more often, but the evidence is too thin to reject it'
const LONG_POLL_ADVICE =
  'requests that waited too long count as failed, so pass --allow-long-polls or allowLongPolls if the release adds a long poll'

export function isClearRise(before: Tally, after: Tally): boolean {
  if (after.failures < MIN_FAILURES) return false
  const limit = before.count < MIN_OUTCOMES ? LIMIT_WITHOUT_BASELINE : boundOf(before, Z) + MARGIN
  return boundOf(after, -Z) > limit
}

/** Lists the sources whose failures have clearly risen. @internal */
export function risenSources({ before, after }: Comparison): readonly string[] {
  return Object.keys(after).filter(each => isClearRise(before[each] ?? NO_OUTCOMES, after[each]!))
}

/** @internal */
export function describeRise(source: string, comparison: Comparison): string {
  const rise = `${RISE}: ${describeRates(source, comparison)}`
  return source === REQUESTS && comparison.hasWaits === true ? `${rise}; ${LONG_POLL_ADVICE}` : rise
}

/** Describes the first source whose failures have probably risen. It is for a release that was not rejected. @internal */
export function findDoubt(comparison: Comparison): string | undefined {
  const source = Object.keys(comparison.after).find(each => {
    const before = comparison.before[each] ?? NO_OUTCOMES
    const limit = before.count === 0 ? DOUBT_WITHOUT_BASELINE : boundOf(before, DOUBT_Z) + MARGIN
    return boundOf(comparison.after[each]!, -DOUBT_Z) > limit
  })
  return source && `${DOUBT}: ${describeRates(source, comparison)}`
}

/** Whether this warning of a restart is a rise or a doubt. Agents and hubs pass their warnings on as text. @internal */
export function warnsOfFailures(warning: string): boolean {
  return warning.includes(RISE) || warning.includes(DOUBT)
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
