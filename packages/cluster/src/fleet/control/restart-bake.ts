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
  type Tally,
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
/** A burst of three seconds can touch four of a host's samples. */
const MAX_BURST_SECONDS = 4

function bakesOf(agents: readonly ListedAgent[], restartId: string): readonly BakeReport[] {
  return agents.flatMap(({ reports }) => (reports?.bake?.id === restartId ? reports.bake : []))
}

export function comparisonOf(agents: readonly ListedAgent[], restartId: string): Comparison {
  const bakes = bakesOf(agents, restartId)
  return {
    before: sumTallies(bakes.map(({ before }) => before)),
    after: sumTallies(bakes.map(({ after }) => after)),
    hasWaits: bakes.some(({ hasWaits }) => hasWaits === true),
  }
}

/** Whether a host awaits a verdict on the new release. */
export function hasSuspect(agents: readonly ListedAgent[], restartId: string): boolean {
  return bakesOf(agents, restartId).some(({ isSuspect }) => isSuspect === true)
}

/** Describes a rise that only the sum of all hosts shows. A host with many failures has judged them itself, and has found a burst. */
export function findSharedRise(agents: readonly ListedAgent[], restartId: string): string | undefined {
  const comparison = comparisonOf(agents, restartId)
  const bakes = bakesOf(agents, restartId)
  const source = risenSources(comparison).find(
    each =>
      bakes.every(({ after }) => (after[each]?.failures ?? 0) < MIN_OUTCOMES) &&
      !isSharedBurst(each, bakes, comparison.after[each]!),
  )
  return source && describeRise(source, comparison)
}

/** A load balancer spreads a burst over the hosts, so that each host has few failures, in few seconds. */
function isSharedBurst(source: string, bakes: readonly BakeReport[], { count, failures }: Tally): boolean {
  const secondsOf = ({ failedSeconds, after }: BakeReport): number =>
    failedSeconds?.[source] ?? after[source]?.failures ?? 0
  return failures < count / 2 && bakes.every(bake => secondsOf(bake) <= MAX_BURST_SECONDS)
}

/** Returns the warning for a release that was committed without enough traffic, or despite its failures. */
export function whyUnproven(comparison: Comparison): string | undefined {
  const doubt = findDoubt(comparison)
  if (doubt !== undefined || canJudge(comparison)) return doubt
  return `there was too little traffic to judge the new release: ${describeComparison(comparison)}`
}
