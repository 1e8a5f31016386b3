import type {
  ClusterStatus,
  LeaderInfo,
  MixedCode,
  NodeReport,
  QueueStats,
  ServerFacts,
  SingleCopies,
  StoreHealth,
  WorkerInfo,
} from '@conclave/cluster'
import type { ShardSummary } from '@conclave/discovery'
import type { LiveJob } from '../connecting/live-jobs.ts'
import type { ListedElections } from './elections.ts'
import type { Release } from './releases.ts'
import type { DescribedProblem } from './service-problems.ts'

/** The status on the servers, and what only the nodes know. */
export interface LiveStatus extends ClusterStatus, ListedElections {
  readonly leader: (LeaderInfo & Pick<NodeReport, 'codeVersion' | 'healthProblem'>) | null
  readonly workers: readonly (WorkerInfo & { readonly isHub?: true })[]
  /** The worker that does the work of a leader that does not answer. */
  readonly standIn: string | undefined
  readonly jobs: readonly LiveJob[]
  readonly mixedCode: readonly MixedCode[]
  readonly releases: readonly Release[]
  readonly backlog?: NodeReport['backlog']
  /** `null` if the cluster has queues, but no leader answers for them. */
  readonly queues: readonly QueueStats[] | null
  readonly store: StoreHealth | undefined
  readonly singleCopies?: readonly SingleCopies[] | undefined
  readonly shards?: readonly ShardSummary[] | undefined
  readonly serviceProblems?: readonly DescribedProblem[] | undefined
  /** What a sick hub has kept the command from learning, with the reason. */
  readonly notChecked?: readonly string[] | undefined
}

/** All that the diagnosis and the view for a terminal use. */
export interface ObservedStatus extends LiveStatus {
  readonly reports: readonly NodeReport[]
  /** The IDs of the nodes that send no metrics. */
  readonly silent: readonly string[]
  /** Only those of an ensemble. */
  readonly servers?: readonly ServerFacts[] | undefined
  readonly nowMs: number
}

/** A hub runs no tasks, although it registers as a worker while another hub leads. */
export function taskWorkersOf({ workers }: LiveStatus): readonly WorkerInfo[] {
  return workers.filter(({ isHub }) => isHub !== true)
}
