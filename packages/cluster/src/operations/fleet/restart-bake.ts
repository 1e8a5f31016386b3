// The caller's view of a bake. Each agent judges its own host. The caller only keeps the time, and sums up.

import {
  canJudge,
  describeComparison,
  describeRise,
  findDoubt,
  MIN_OUTCOMES,
  risenSources,
  sumTallies,
  type BakeReport,
  type Comparison,
} from '@conclave/supervisor'
import type { ListedAgent } from './shares.ts'

/** The state of a restart with `bakeMs`. */
export interface BakeProgress {
  /** The time until the commit. It is 0 only in the last report, which follows the commit. */
  readonly leftMs: number
  /** The failure rates of the new replicas and those before the restart, for people. */
  readonly message: string
}

export const BAKE_PROGRESS_INTERVAL_MS = 10_000

function bakesOf(agents: readonly ListedAgent[], restartId: string): readonly BakeReport[] {
  return agents.flatMap(({ reports }) => (reports?.bake?.id === restartId ? reports.bake : []))
}

export function comparisonOf(agents: readonly ListedAgent[], restartId: string): Comparison {
  const bakes = bakesOf(agents, restartId)
  return {
    before: sumTallies(bakes.map(({ before }) => before)),
    after: sumTallies(bakes.map(({ after }) => after)),
  }
}

/** Whether a host awaits a verdict on the new release. */
export function hasSuspect(agents: readonly ListedAgent[], restartId: string): boolean {
  return bakesOf(agents, restartId).some(({ isSuspect }) => isSuspect === true)
}

/** Describes a rise that only the sum of all hosts shows. A host with many failures has judged them itself, and has found a burst. */
export function findSharedRise(agents: readonly ListedAgent[], restartId: string): string | undefined {
  const comparison = comparisonOf(agents, restartId)
  const source = risenSources(comparison).find(each =>
    bakesOf(agents, restartId).every(({ after }) => (after[each]?.failures ?? 0) < MIN_OUTCOMES),
  )
  return source && describeRise(source, comparison)
}

/** Returns the warning for a release that was committed without enough traffic, or despite its failures. */
export function whyUnproven(comparison: Comparison): string | undefined {
  const doubt = findDoubt(comparison)
  if (doubt !== undefined || canJudge(comparison)) return doubt
  return `there was too little traffic to judge the new release: ${describeComparison(comparison)}`
}
