import type { ConnectionState } from '@conclave/client'
import type { ServiceProblem } from '@conclave/discovery'
import type { LockGraph } from '@conclave/recipes'
import type { NodeReport } from '../../base/members/node-report.ts'
import type { QueueStats } from '../../queues/model/views.ts'
import type { SingleCopies } from '../../storage/values/single-copies.ts'
import type { MixedCode } from '../observe/mixed-code.ts'
import type { ClusterStatus } from '../observe/status.ts'
import type { StoreHealth } from '../observe/store-health.ts'

/** A node, as the process that looks at the cluster sees it. @internal */
export interface NodeFacts extends Pick<NodeReport, 'role' | 'isStandIn' | 'loadError' | 'healthProblem'> {
  readonly id: string
  readonly host?: string | undefined
  /** `frozen`: it sends no reports. Only an observer that has known the node can tell `dead` and `isolated`. */
  readonly state: 'starting' | 'up' | 'leaving' | 'frozen' | 'isolated' | 'dead'
  readonly isSick?: boolean | undefined
}

/** @internal */
export interface JobFacts {
  readonly id: string
  readonly task: string
  readonly state: string
  readonly taskCount: number
  readonly failed?: number | undefined
  readonly reason?: string | undefined
  readonly stalled?: string | undefined
}

/** @internal */
export interface ServerFacts {
  readonly address: string
  readonly state: 'serving' | 'readOnly' | 'notServing' | 'unreachable'
  /** Why the connection failed. */
  readonly failure?: string | undefined
  readonly isHub?: boolean | undefined
}

/** All that a view has learnt about a cluster. An absent fact is unknown, and causes no problem. @internal */
export interface ProblemFacts extends Partial<Omit<ClusterStatus, 'jobs'>> {
  /** The state of the view's own session. */
  readonly connection?: ConnectionState | undefined
  readonly servers?: readonly ServerFacts[] | undefined
  readonly nodes?: readonly NodeFacts[] | undefined
  /** Whether a cluster without nodes, queues and jobs is in order, because nobody may have started it yet. */
  readonly mayBeUnused?: boolean | undefined
  /** Whether elections or shards show that services use these servers. */
  readonly hasServices?: boolean | undefined
  readonly serviceProblems?: readonly ServiceProblem[] | undefined
  /** `null` if the cluster has queues, but no leader answers for them. */
  readonly queues?: readonly QueueStats[] | null | undefined
  /** The newest first. */
  readonly jobs?: readonly JobFacts[] | undefined
  readonly store?: StoreHealth | undefined
  readonly singleCopies?: readonly SingleCopies[] | undefined
  readonly mixedCode?: readonly MixedCode[] | undefined
  readonly backlog?: NodeReport['backlog']
  readonly deadlocks?: LockGraph['cycles'] | undefined
}
