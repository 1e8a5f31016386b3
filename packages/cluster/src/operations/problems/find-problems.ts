// The one diagnosis of a cluster. `status`, `top`, `doctor` and the gateway gather `ProblemFacts`, and show whatever these
// rules find. A new problem needs a rule here, and its kind in `ProblemKind` and in the gateway's `TroubleKind`.

import { damaged, singleCopies, storeForeign, storeUnavailable } from './data-rules.ts'
import type { ProblemFacts } from './facts.ts'
import { hubUnhealthy, noSpareHub } from './hub-rules.ts'
import { noLeader, queuesUnserved, workersDrained } from './leader-rules.ts'
import { NODE_RULES } from './node-rules.ts'
import type { Problem, ProblemGroup, ProblemRule } from './problem.ts'
import {
  mostlyFailing,
  programDrained,
  programFailing,
  programUnreachable,
  programUnready,
} from './program-rules.ts'
import { outage, serverDown } from './server-rules.ts'
import { serviceLeaderless, serviceUnreachable, shardsOwnerless, tokensFell } from './service-rules.ts'
import { mixedCode, version } from './version-rules.ts'
import { WORK_RULES, deadlock } from './work-rules.ts'

/** The most urgent first. */
const RULES: readonly ProblemRule[] = [
  noLeader,
  programFailing,
  serviceLeaderless,
  shardsOwnerless,
  tokensFell,
  serviceUnreachable,
  mostlyFailing,
  serverDown,
  noSpareHub,
  hubUnhealthy,
  deadlock,
  storeUnavailable,
  storeForeign,
  ...NODE_RULES,
  damaged,
  mixedCode,
  version,
  queuesUnserved,
  ...WORK_RULES,
  singleCopies,
  programUnready,
  programDrained,
  programUnreachable,
  workersDrained,
]

/** Derives the problems of a cluster, and groups them by kind, the most urgent first. @internal */
export function findProblemGroups(facts: ProblemFacts): ProblemGroup[] {
  // Without servers, the other facts are out of date, or mere consequences. A hub knows its health without them.
  const rules = outage(facts) === undefined ? RULES : [outage, noSpareHub, hubUnhealthy]
  return rules.flatMap(rule => rule(facts) ?? [])
}

/** Derives the problems of a cluster, the most urgent first. @internal */
export function findProblems(facts: ProblemFacts): Problem[] {
  return findProblemGroups(facts).flatMap(({ problems }) => problems)
}
