// Decides whether a rise of failures lasts. Real errors come in bursts, so one bad second with a thousand requests is only one
// piece of evidence. This rule therefore takes the seconds with outcomes as its samples, and compares their pattern with the
// worst stretch of the baseline.

import { isClearRise } from './failure-rule.ts'
import { SLOT_MS, type Slot, type Tally } from './tallies.ts'

/** The outcomes of one source in one second. */
export type Sample = Slot<Tally>

export const MAX_SAMPLES = 300
/** The rule looks at this many of the latest samples. Short spans find an outage soon, and long spans find rare failures. */
const SPANS = [10, 15, 30, 60, 120, MAX_SAMPLES]
/** The score must exceed twice the baseline's worst by this much. */
const SCORE_MARGIN = 5
/** A bad second continues a burst if it follows the last within this time. */
const BURST_GAP_MS = 2 * SLOT_MS
/** The traffic of suspects follows this many of their latest samples. */
const PACING_SPAN = 5
const MAX_PER_SECOND = 20

/** The outcomes that each second needs. A rare failure needs many to show, but only about two of them fail. */
export function neededPerSecond(samples: readonly Sample[]): number {
  const { count, failures } = totalOf(samples.slice(-PACING_SPAN))
  return Math.max(1, Math.min(MAX_PER_SECOND, Math.round((2 * (count - failures)) / (failures + 1))))
}

/** Returns the outcomes that show a lasting rise, if there are any. */
export function findLastingRise(before: readonly Sample[], after: readonly Sample[]): Tally | undefined {
  const usual = totalOf(before)
  for (const span of SPANS) {
    const recent = after.slice(-span)
    const total = totalOf(recent)
    if (isClearRise(usual, total) && isLasting(before, recent, (shareOf(usual) + shareOf(total)) / 2))
      return total
    if (after.length <= span) break
  }
  return undefined
}

/** Eight bad seconds in a row score 9. A longer span needs more, because it may contain several bursts by chance. */
function minScoreOf(span: number): number {
  if (span <= 15) return 9
  return span <= 30 ? 11 : 13
}

/** A second is bad if its share of failures exceeds `limit`. */
function isLasting(before: readonly Sample[], recent: readonly Sample[], limit: number): boolean {
  const span = recent.length
  const scores = scoresOf(recent, limit)
  if (span >= SPANS[0]! && !scores.includes(0)) return true
  // A short baseline stands for a longer one with the same pattern.
  const worst = highestSum(scoresOf(before, limit), span) * Math.max(1, span / Math.max(1, before.length))
  const usualShare = shareOf(totalOf(before))
  const byChance = recent.reduce((sum, { value }) => sum + chanceScoreOf(value.count, usualShare, limit), 0)
  return highestSum(scores, span) >= Math.max(minScoreOf(span), 2 * Math.max(worst, byChance) + SCORE_MARGIN)
}

/** The expected score of a second at the usual share of failures. A suspect's seconds have fewer outcomes than the baseline's, so they vary more. */
function chanceScoreOf(count: number, share: number, limit: number): number {
  if (count > MAX_PER_SECOND) return 0
  // The terms of the binomial distribution.
  let [term, chance] = [(1 - share) ** count, 1]
  for (let failures = 0; failures <= limit * count; failures++) {
    chance -= term
    term *= ((count - failures) / (failures + 1)) * (share / (1 - share))
  }
  return chance * (2 - chance)
}

/** A bad second scores 1, or 2 if it begins a burst, because separate bursts are better evidence than one long burst. */
function scoresOf(samples: readonly Sample[], limit: number): readonly number[] {
  return samples.map(({ atMs, value }, index) => {
    if (shareOf(value) <= limit) return 0
    const last = samples[index - 1]
    return last !== undefined && shareOf(last.value) > limit && atMs - last.atMs <= BURST_GAP_MS ? 1 : 2
  })
}

/** The highest sum of `span` consecutive scores. */
function highestSum(scores: readonly number[], span: number): number {
  let [sum, highest] = [0, 0]
  for (const [index, score] of scores.entries()) {
    sum += score - (index < span ? 0 : scores[index - span]!)
    highest = Math.max(highest, sum)
  }
  return highest
}

function totalOf(samples: readonly Sample[]): Tally {
  let [count, failures] = [0, 0]
  for (const { value } of samples) {
    count += value.count
    failures += value.failures
  }
  return { count, failures }
}

function shareOf({ count, failures }: Tally): number {
  return count === 0 ? 0 : failures / count
}
