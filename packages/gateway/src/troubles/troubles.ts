import {
  findProblemGroups,
  withNamedProblem,
  withReplicaNames,
  type ProblemFacts,
  type ProblemGroup,
  type ProblemKind,
} from '@conclave/cluster'
import type { Trouble } from '../contract/troubles.ts'
import type { ClusterView } from '../contract/view.ts'

/** The view of the dashboard that shows more. The default is the overview. */
const VIEWS: Readonly<Partial<Record<ProblemKind, string>>> = {
  quorumLost: 'servers',
  serversUnreachable: 'servers',
  serverDown: 'servers',
  noLeader: 'servers',
  serviceLeaderless: 'services',
  shardsOwnerless: 'services',
  tokensFell: 'services',
  serviceUnreachable: 'services',
  deadlock: 'services',
  queuesUnserved: 'queues',
  backlogFull: 'queues',
  queueFull: 'queues',
  queueStalled: 'queues',
  deadLetters: 'queues',
  jobStalled: 'jobs',
  tasksFailed: 'jobs',
}

/**
 * Shows the cluster's problems as one trouble for each kind, the most urgent first. `title` and `detail` keep the IDs of
 * replicas, because clients may read those.
 */
export function troublesOf(facts: ProblemFacts, replicaNames: ClusterView['replicaNames'] = {}): Trouble[] {
  const inText = (text: string): string =>
    withReplicaNames(text, alias =>
      Object.hasOwn(replicaNames, alias) ? replicaNames[alias]!.name : undefined,
    )
  const named = findProblemGroups({ programs: facts.programs?.map(withNamedProblem) })
  return findProblemGroups(facts).map(group => {
    const source = named.find(({ kind }) => kind === group.kind) ?? group
    const [title, detail] = [inText(source.title), inText(source.detail)]
    const hasNames = title !== group.title || detail !== group.detail
    return { ...troubleOf(group), ...(hasNames && { withNames: { title, detail } }) }
  })
}

function troubleOf({ kind, title, detail, count, subject, problems }: ProblemGroup): Trouble {
  const { severity, advice: remedy } = problems[0]!
  const view = VIEWS[kind] ?? 'overview'
  return { kind, severity, title, detail, remedy, count, view, ...(subject !== undefined && { subject }) }
}
