// What users get from the stable port. Besides a 5xx, a request fails if the port sheds it, or if it stays unanswered.

import { sumLatencies, type Latencies } from './latencies.ts'
import { NO_OUTCOMES, REQUESTS, sumTallies, type Tallies, type Tally } from './tallies.ts'

/** The requests of one replica since the port's last report. @internal */
export interface PortCounts {
  /** How many of the responses in `latencies` have failed. */
  readonly failures: number
  readonly latencies: Latencies
  /** The port has refused these requests, because all replicas were full. */
  readonly shed?: number | undefined
  /** These requests have exceeded their `WaitLimits`. */
  readonly unanswered?: number | undefined
  /** These responses belong to requests that have already counted as unanswered. */
  readonly late?: Tally | undefined
}

/** How long a request may wait for the start of its response. The wait begins when the upload has ended. */
export interface WaitLimits {
  readonly overdueMs: number
  /** A request whose client leaves has failed if it has waited longer than this. */
  readonly abandonedMs: number
}

/** Requests or task attempts, as their users see them. */
export interface Outcomes {
  readonly tallies: Tallies
  /** The same outcomes without the rule for waiting. */
  readonly withoutWaits: Tallies
  readonly latencies: Latencies
}

const MIN_OVERDUE_MS = 10_000
const MIN_ABANDONED_MS = 1_000
const P99_FACTOR = 10

/** The limits grow with the baseline's 99th percentile, so a program's usual long polls are no failures. */
export function waitLimitsOf(p99Ms: number = 0): WaitLimits {
  return {
    overdueMs: Math.max(MIN_OVERDUE_MS, P99_FACTOR * p99Ms),
    abandonedMs: Math.max(MIN_ABANDONED_MS, P99_FACTOR * p99Ms),
  }
}

/** Returns no tally for a count of 0, because readers of an agent's record refuse such a tally. */
export function talliesOf(source: string, count: number, failures: number): Tallies {
  return count === 0 ? {} : { [source]: { count, failures } }
}

export function countOf(latencies: Latencies): number {
  return Object.values(latencies).reduce((sum, each) => sum + each, 0)
}

export function outcomesOfPort(counts: PortCounts): Outcomes {
  const { latencies, shed = 0, unanswered = 0, late = NO_OUTCOMES } = counts
  const [count, failures] = [countOf(latencies) + shed, counts.failures + shed]
  return {
    tallies: talliesOf(REQUESTS, count + unanswered - late.count, failures + unanswered - late.failures),
    withoutWaits: talliesOf(REQUESTS, count, failures),
    latencies,
  }
}

export function outcomesOfTasks(tallies: Tallies): Outcomes {
  return { tallies, withoutWaits: tallies, latencies: {} }
}

export function sumOutcomes(all: readonly Outcomes[]): Outcomes {
  return {
    tallies: sumTallies(all.map(({ tallies }) => tallies)),
    withoutWaits: sumTallies(all.map(({ withoutWaits }) => withoutWaits)),
    latencies: sumLatencies(all.map(({ latencies }) => latencies)),
  }
}
