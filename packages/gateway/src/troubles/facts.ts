import type { ConnectionState } from '@conclave/client'
import type { ClusterStatus, QueueStats, WorkerAbsence } from '@conclave/cluster'
import type { ServiceProblem } from '@conclave/discovery'
import type { LockGraph } from '@conclave/recipes'
import type { Server } from '../contract/servers.ts'
import type { Trouble } from '../contract/troubles.ts'
import type { ClusterView } from '../contract/view.ts'

/** Everything that the gateway knows about a cluster and its servers. */
export interface Facts extends Pick<
  ClusterView,
  'nodes' | 'jobs' | 'mixedCode' | 'store' | 'hubs' | 'programs' | 'replicaNames'
> {
  /** The gateway's own connection to the servers. */
  readonly connection: ConnectionState
  /** Empty until the servers have been asked. */
  readonly servers: readonly Pick<Server, 'address' | 'state'>[]
  readonly deadlocks: LockGraph['cycles']
  /** The workers that the leader cannot connect to. */
  readonly unreachable: readonly {
    readonly nodeId: string
    readonly reason: string
    readonly absence?: WorkerAbsence | undefined
    readonly hasPort?: boolean
  }[]
  readonly serviceProblems?: readonly ServiceProblem[] | undefined
  readonly versionProblems: readonly string[]
  readonly damage?: ClusterStatus['damage']
  /** `unserved`: no leader has answered for a long time. Absent until the leader has been asked. */
  readonly queues?: readonly QueueStats[] | 'unserved' | undefined
}

/** Returns at most one trouble of each kind, which sums up all cases, so the list of troubles is short in any cluster. */
export type Finder = (facts: Facts) => Trouble | Trouble[] | undefined
