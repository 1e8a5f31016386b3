import { sentence, type Problem } from '@conclave/cluster'
import { nameOfProgram } from '../../terminal/describe-programs.ts'
import type { Examination } from './examination.ts'
import type { Finding } from './finding.ts'

/** By the `check` of a hub's or a server's problem, by the kind of a problem, or by its scope. */
const CHECKS: Readonly<Partial<Record<string, Finding['check']>>> = {
  quorum: 'quorum',
  leader: 'reachability',
  peer: 'reachability',
  reachability: 'reachability',
  store: 'store',
  disk: 'disk',
  clock: 'clock',
  record: 'damage',
  program: 'program',
  service: 'service',
  nodeFrozen: 'reachability',
  nodeUnreachable: 'reachability',
}

/** Shows problems of the diagnosis. Programs belong to a `cluster`, but services and servers do not. */
export function shownProblems(
  problems: readonly Problem[],
  cluster?: string,
): Required<Pick<Examination, 'findings' | 'warnings'>> {
  const findingsOf = (areAdvisory: boolean): Finding[] =>
    problems
      .filter(({ isAdvisory = false }) => isAdvisory === areAdvisory)
      .map(each => findingOf(each, cluster))
  return { findings: findingsOf(false), warnings: findingsOf(true) }
}

function findingOf(problem: Problem, cluster: string | undefined): Finding {
  const { kind, scope, severity, check, advice } = problem
  const known = check === undefined ? (CHECKS[kind] ?? CHECKS[scope]) : CHECKS[check]
  return {
    check: known ?? (scope === 'hub' ? 'hub' : 'cluster'),
    where: placeOf(problem, cluster),
    problem: textOf(problem, cluster),
    advice,
    kind,
    severity,
  }
}

function placeOf({ kind, scope, name, address }: Problem, cluster: string | undefined): string {
  if (scope !== 'cluster') return address ?? nameOfProgram({ name })
  if (cluster === undefined) return 'the servers'
  return kind === 'noSpareHub' ? `the hubs of cluster ${cluster}` : `cluster ${cluster}`
}

function textOf({ scope, state, message }: Problem, cluster: string | undefined): string {
  // A node ID keeps its case.
  if (scope === 'node' && !/^(the|this) /.test(message)) return `Node ${message}.`
  if (scope !== 'program' && scope !== 'service') return sentence(message)
  const subject = cluster === undefined ? scope : `${scope} of cluster ${cluster}`
  return state === undefined ? `In this ${subject}, ${message}.` : `This ${subject} ${state}: ${message}.`
}
