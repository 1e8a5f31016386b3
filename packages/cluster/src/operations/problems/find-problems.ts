// `status`, `top`, `doctor` and the gateway show whatever these rules find, so a new problem needs no code in any view.

import type { Problem, ProblemFacts, ProblemGroup, ProblemRule } from './problem.ts'
import { mostlyFailing, programFailing } from './program-rules.ts'
import { serviceLeaderless, serviceUnreachable, shardsOwnerless, tokensFell } from './service-rules.ts'

/** The most urgent first. */
const RULES: readonly ProblemRule[] = [
  programFailing,
  serviceLeaderless,
  shardsOwnerless,
  tokensFell,
  serviceUnreachable,
  mostlyFailing,
]

/** Derives the problems of programs and services, and groups them by kind. @internal */
export function findProblemGroups(facts: ProblemFacts): ProblemGroup[] {
  return RULES.map(rule => rule(facts)).filter(({ problems }) => problems.length > 0)
}

/** Derives the problems of programs and services, the most urgent first. @internal */
export function findProblems(facts: ProblemFacts): Problem[] {
  return findProblemGroups(facts).flatMap(({ problems }) => problems)
}
