// The caller's view of a bake. Each agent judges its own host. The caller only keeps the time, and sums up.

import { canJudge, describeComparison, sumTallies, type Comparison } from '@conclave/supervisor'
import type { ListedAgent } from './shares.ts'

/** The state of a restart with `bakeMs`. */
export interface BakeProgress {
  /** The time until the commit. It is 0 only in the last report, which follows the commit. */
  readonly leftMs: number
  /** The failure rates of the new replicas and those before the restart, for people. */
  readonly message: string
}

export const BAKE_PROGRESS_INTERVAL_MS = 10_000

export function comparisonOf(agents: readonly ListedAgent[], restartId: string): Comparison {
  const bakes = agents.flatMap(({ reports }) => (reports?.bake?.id === restartId ? reports.bake : []))
  return {
    before: sumTallies(bakes.map(({ before }) => before)),
    after: sumTallies(bakes.map(({ after }) => after)),
  }
}

/** Returns the warning for a release that was committed without enough traffic. */
export function whyUnproven(comparison: Comparison): string | undefined {
  return canJudge(comparison)
    ? undefined
    : `there was too little traffic to judge the new release: ${describeComparison(comparison)}`
}
