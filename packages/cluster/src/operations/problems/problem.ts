import type { ProblemFacts } from './facts.ts'

/** The HTTP API, the metrics and the JSON outputs publish these names. @internal */
export type ProblemKind =
  | 'quorumLost'
  | 'serversUnreachable'
  | 'serverDown'
  | 'noLeader'
  | 'programFailing'
  | 'mostlyFailing'
  | 'programUnready'
  | 'programDrained'
  | 'programUnreachable'
  | 'serviceLeaderless'
  | 'shardsOwnerless'
  | 'tokensFell'
  | 'serviceUnreachable'
  | 'noSpareHub'
  | 'hubUnhealthy'
  | 'deadlock'
  | 'storeUnavailable'
  | 'storeForeign'
  | 'singleCopies'
  | 'damage'
  | 'standIn'
  | 'nodeDead'
  | 'nodeFrozen'
  | 'nodeUnreachable'
  | 'nodeSick'
  | 'nodeUnhealthy'
  | 'loadError'
  | 'workersDrained'
  | 'mixedCode'
  | 'version'
  | 'queuesUnserved'
  | 'backlogFull'
  | 'queueFull'
  | 'queueStalled'
  | 'jobStalled'
  | 'deadLetters'
  | 'tasksFailed'

/** One problem, with its cause, its severity and its remedy. @internal */
export interface Problem {
  readonly kind: ProblemKind
  readonly scope:
    'cluster' | 'server' | 'hub' | 'node' | 'program' | 'service' | 'store' | 'record' | 'queue' | 'job'
  /** The affected thing within its scope. `null` stands for the unnamed program, or for the whole cluster. */
  readonly name: string | null
  /** The address of a node, if the problem is about that address. */
  readonly address?: string | undefined
  /** What a hub or a server lacks, such as `disk`. Newer hubs may send any value. */
  readonly check?: string
  /** `critical`: the cluster starts no tasks, a failing program has no ready replica, or a service has no leader. */
  readonly severity: 'critical' | 'warning'
  /** It changes no exit code, because it may be intended, or may pass by itself. */
  readonly isAdvisory?: true
  /** A predicate, such as `has 1 of 2 replicas ready`, for views that do not show the state anyway. */
  readonly state?: string
  /** The cause, without a capital and a final full stop. */
  readonly message: string
  /** The remedy, in whole sentences. */
  readonly advice: string
}

/** All problems of one kind, with a summary that stays short in any cluster. @internal */
export interface ProblemGroup {
  readonly kind: ProblemKind
  readonly title: string
  /** The cause or the consequence, in whole sentences. It may name only the first problem. */
  readonly detail: string
  /** How many things are affected. */
  readonly count: number
  /** The first affected node, job or queue. */
  readonly subject?: string | undefined
  /** The worst first. Never empty. */
  readonly problems: readonly Problem[]
}

/** Returns `undefined` if the facts show no such problem. */
export type ProblemRule = (facts: ProblemFacts) => ProblemGroup | undefined

/** A problem whose group supplies the kind. */
export type Case = Omit<Problem, 'kind'>

type Summary = Pick<ProblemGroup, 'title' | 'detail' | 'subject'> & { readonly count?: number }

/** The severity of most problems. */
export const ADVISORY = { severity: 'warning', isAdvisory: true } as const

/** Turns each item into its problems. Calls `summarize` only if there are items. The default count is their number. */
export function groupOf<Item>(
  kind: ProblemKind,
  items: readonly Item[],
  caseOf: (item: Item) => Case | readonly Case[],
  summarize: (first: Item, problems: readonly Problem[]) => Summary,
): ProblemGroup | undefined {
  if (items.length === 0) return undefined
  const problems = items.flatMap(item => caseOf(item)).map(each => ({ kind, ...each }))
  return { kind, count: items.length, ...summarize(items[0]!, problems), problems }
}

/** A problem of the whole cluster. */
export function ofCluster(
  kind: ProblemKind,
  problem: Omit<Case, 'scope' | 'name'>,
  summary: Summary,
): ProblemGroup {
  return { kind, count: 1, ...summary, problems: [{ kind, scope: 'cluster', name: null, ...problem }] }
}
