import { findProblemGroups, subjectOf, type Problem } from '@conclave/cluster'
import type { Finder } from './facts.ts'

const MAX_DESCRIBED = 3

/** Shows the problems of programs and services, as one trouble for each kind. */
export const applicationTroubles: Finder = facts =>
  findProblemGroups(facts).map(({ kind, title, count, problems }) => {
    const { severity, scope } = problems[0]!
    const sentences = problems.slice(0, MAX_DESCRIBED).map(sentenceOf)
    if (problems.length > MAX_DESCRIBED) sentences.push("'conclave status' lists the others.")
    const view = scope === 'service' ? 'services' : 'overview'
    return { kind, severity, title, detail: sentences.join(' '), count, view }
  })

function sentenceOf(problem: Problem): string {
  const { state, message } = problem
  return `${subjectOf([problem])}${state === undefined ? '' : ` ${state}`}: ${message}.`
}
