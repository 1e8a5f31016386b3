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
  return highestSum(scores, span) >= Math.max(minScoreOf(span), 2 * worst + SCORE_MARGIN)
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
