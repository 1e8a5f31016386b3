import type { ServiceProblem } from '@conclave/discovery'
import type { ProgramInfo } from '../fleet/programs.ts'

/** What agents, replicas and callers have reported. @internal */
export interface ProblemFacts {
  readonly programs?:
    readonly Pick<ProgramInfo, 'name' | 'ready' | 'desired' | 'problem' | 'warning'>[] | undefined
  readonly serviceProblems?: readonly ServiceProblem[] | undefined
}

/** One problem of a program or a service. @internal */
export interface Problem {
  readonly scope: 'program' | 'service'
  /** `null` stands for the unnamed program. */
  readonly name: string | null
  readonly severity: 'critical' | 'warning'
  /** It may be intended, so it changes no exit code and no count of problems. */
  readonly isAdvisory?: true
  /** A predicate, such as `has 1 of 2 replicas ready`, for views that do not show the state anyway. */
  readonly state?: string
  /** One sentence, without its capital and full stop. */
  readonly message: string
  readonly advice: string
}

/** All problems of one kind. @internal */
export interface ProblemGroup {
  /** The HTTP API and the metrics publish these names. */
  readonly kind:
    | 'programFailing'
    | 'mostlyFailing'
    | 'serviceLeaderless'
    | 'shardsOwnerless'
    | 'tokensFell'
    | 'serviceUnreachable'
  readonly title: string
  /** How many programs, services, shards or addresses are affected. */
  readonly count: number
  /** The worst first. */
  readonly problems: readonly Problem[]
}

export type ProblemRule = (facts: ProblemFacts) => ProblemGroup

/** Names up to two programs or services, and counts more. @internal */
export function subjectOf(problems: readonly Problem[]): string {
  const names = [...new Set(problems.map(({ name }) => name ?? 'The unnamed program'))]
  return names.length <= 2 ? names.join(' and ') : `${names.length} ${problems[0]!.scope}s`
}
