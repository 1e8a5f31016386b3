import type { ProgramInfo } from '../../fleet/control/programs.ts'
import { ReplicaDirectory, withNamedProblem } from '../observe/replica-directory.ts'
import { applicationGroup } from './application-group.ts'
import type { ProblemFacts } from './facts.ts'
import { ADVISORY, type Case, type ProblemRule } from './problem.ts'
import { count } from './words.ts'

export const programFailing: ProblemRule = ({ programs = [] }) => {
  const cases = programs
    .filter(({ problem }) => problem !== undefined)
    .sort((a, b) => a.ready - b.ready)
    .map(({ name, ready, desired, problem }): Case => ({
      scope: 'program',
      name,
      severity: ready === 0 ? 'critical' : 'warning',
      state: `has ${ready} of ${desired} replicas ready`,
      message: problem!,
      advice:
        "Check that 'conclave up' runs on its hosts, and read its output. Deploy a fix with 'conclave restart'.",
    }))
  return applicationGroup('programFailing', cases, (who, are) => `${who} ${are ? 'are' : 'is'} failing`)
}

export const mostlyFailing: ProblemRule = ({ programs = [] }) => {
  const advice =
    "Read 'conclave logs'. If a deployment has caused this, roll it back, and use 'conclave restart --bake' next time."
  const cases = programs.flatMap(({ name, warning }) =>
    warning === undefined ? [] : advisory(name, warning, advice),
  )
  return applicationGroup('mostlyFailing', cases, (who, are) => `${who} mostly ${are ? 'fail' : 'fails'}`)
}

/** An agent reports a shortfall only after a while, but no view may call the program healthy meanwhile. */
export const programUnready: ProblemRule = facts => {
  const { programs = [], agents = [] } = facts
  const advice = "If this outlasts a start or a deployment, read 'conclave logs'."
  const shortfalls = quietProgramsOf(facts)
    .filter(({ ready, waiting = 0, desired }) => ready + waiting < desired)
    .map(({ name, ready, desired }) =>
      advisory(name, `${desired - ready} of ${count(desired, 'replica')} not ready`, advice),
    )
  const reported = programs.flatMap(each => withNamedProblem(each).problem ?? [])
  const affected = agents.filter(({ copies }) => copies.some(({ problem }) => problem !== undefined))
  const unready = new ReplicaDirectory({ agents: affected, workers: [] }).replicas.flatMap(
    ({ name, program, copy: { state, problem } }) =>
      state === 'up' && problem !== undefined && !reported.some(text => text.includes(`${name} `))
        ? advisory(program, `${name} is unready: ${problem}`, advice)
        : [],
  )
  return applicationGroup(
    'programUnready',
    [...shortfalls, ...unready],
    (who, are) => `${who} ${are ? 'have' : 'has'} replicas that are not ready`,
  )
}

/** Drained replicas do not count as desired, so such a program has no shortfall. */
export const programDrained: ProblemRule = facts => {
  const { agents = [], drained = [] } = facts
  const isDrained = ({ host, copies }: (typeof agents)[number]): boolean =>
    drained.some(each => each.name === host) || copies.some(({ state }) => state === 'drained')
  const cases = quietProgramsOf(facts)
    .filter(({ name, desired, isStopped }) => {
      const own = agents.filter(({ program = null }) => program === name)
      return desired === 0 && !isStopped && own.length > 0 && own.every(isDrained)
    })
    .map(({ name }) =>
      advisory(
        name,
        'nothing serves it, because its replicas or hosts are drained',
        "End a drain with 'conclave drain --undo', or start the program on another host.",
      ),
    )
  return applicationGroup('programDrained', cases, (who, are) => `${who} ${are ? 'are' : 'is'} drained`)
}

export const programUnreachable: ProblemRule = ({ programs = [] }) => {
  const advice = 'Change the ecosystem file, and start the app again.'
  const cases = programs.flatMap(({ name, unreachable }) =>
    unreachable === undefined ? [] : advisory(name, unreachable, advice),
  )
  return applicationGroup('programUnreachable', cases, who => `Nothing reaches ${who}`)
}

function advisory(name: string | null, message: string, advice: string): Case {
  return { scope: 'program', name, ...ADVISORY, message, advice }
}

/** The programs without a reported problem. The unnamed nodes of task modules have the rules of nodes instead. */
function quietProgramsOf({ programs = [], agents }: ProblemFacts): readonly ProgramInfo[] {
  if (agents === undefined) return []
  const hasService = agents.some(({ program, runsService }) => program === undefined && runsService)
  return programs.filter(({ name, problem }) => problem === undefined && (name !== null || hasService))
}
