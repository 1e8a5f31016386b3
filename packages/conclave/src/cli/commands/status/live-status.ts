import type {
  ClusterStatus,
  LeaderInfo,
  MixedCode,
  NodeReport,
  QueueStats,
  SingleCopies,
  StoreHealth,
} from '@conclave/cluster'
import type { ShardSummary } from '@conclave/discovery'
import type { LiveJob } from '../../connecting/live-jobs.ts'
import type { ListedElections } from './elections.ts'
import type { Release } from './releases.ts'
import type { DescribedProblem } from './service-problems.ts'

/** The status on the servers, and what only the nodes know. */
export interface LiveStatus extends ClusterStatus, ListedElections {
  readonly leader: (LeaderInfo & Pick<NodeReport, 'codeVersion' | 'healthProblem'>) | null
  /** The worker that does the work of a leader that does not answer. */
  readonly standIn: string | undefined
  readonly jobs: readonly LiveJob[]
  readonly mixedCode: readonly MixedCode[]
  readonly releases: readonly Release[]
  readonly downgradeObstacles: NodeReport['downgradeObstacles']
  /** `null` if the cluster has queues, but no leader answers for them. */
  readonly queues: readonly QueueStats[] | null
  readonly store: StoreHealth | undefined
  readonly singleCopies?: readonly SingleCopies[] | undefined
  readonly shards?: readonly ShardSummary[] | undefined
  readonly serviceProblems?: readonly DescribedProblem[] | undefined
}

/** All that the view for a terminal shows. */
export interface ObservedStatus extends LiveStatus {
  readonly reports: readonly NodeReport[]
  /** The IDs of the nodes that send no metrics. */
  readonly silent: readonly string[]
  readonly nowMs: number
}

/** Whether only programs or services run, and nothing runs or awaits tasks. Such a cluster needs no leader. */
export function isServiceOnly(status: LiveStatus): boolean {
  const {
    agents,
    workers,
    jobs,
    queues,
    partitions,
    elections = [],
    shards = [],
    serviceProblems = [],
  } = status
  const hasTasks = queues === null || [workers, jobs, queues, partitions].some(({ length }) => length > 0)
  const hasService = [agents, elections, shards, serviceProblems].some(({ length }) => length > 0)
  return !hasTasks && hasService && agents.every(({ runsService }) => runsService)
}
