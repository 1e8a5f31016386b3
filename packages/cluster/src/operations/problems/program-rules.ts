import { subjectOf, type Problem, type ProblemRule } from './problem.ts'

export const programFailing: ProblemRule = ({ programs = [] }) => {
  const problems = programs
    .filter(({ problem }) => problem !== undefined)
    .sort((a, b) => a.ready - b.ready)
    .map(({ name, ready, desired, problem }): Problem => ({
      scope: 'program',
      name,
      severity: ready === 0 ? 'critical' : 'warning',
      state: `has ${ready} of ${desired} replicas ready`,
      message: problem!,
      advice:
        "Check that 'conclave up' runs on its hosts, and read its output. Deploy a fix with 'conclave restart'.",
    }))
  const title = `${subjectOf(problems)} ${problems.length === 1 ? 'is' : 'are'} failing`
  return { kind: 'programFailing', title, count: problems.length, problems }
}

export const mostlyFailing: ProblemRule = ({ programs = [] }) => {
  const problems = programs
    .filter(({ warning }) => warning !== undefined)
    .map(({ name, warning }): Problem => ({
      scope: 'program',
      name,
      severity: 'warning',
      isAdvisory: true,
      message: warning!,
      advice:
        "Read 'conclave logs'. If a deployment has caused this, roll it back, and use 'conclave restart --bake' next time.",
    }))
  const title = `${subjectOf(problems)} mostly ${problems.length === 1 ? 'fails' : 'fail'}`
  return { kind: 'mostlyFailing', title, count: problems.length, problems }
}
