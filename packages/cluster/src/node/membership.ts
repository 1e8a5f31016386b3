import type { ZooKeeper } from '@conclave/client'
import type { Endpoint, Logger } from '@conclave/core'
import type { ServiceDescription } from '@conclave/discovery'
import type { ClusterClient } from '../connect/cluster-connection.ts'
import type { NodeRole, RoleReport } from '../base/members/node-report.ts'
import type { RegisteredWorker } from '../base/members/presence.ts'
import type { PartitionTokens } from '../partitions/partition-tokens.ts'
import type { RoleChange } from './worker/cluster-node.ts'
import type { NodeHealth } from './worker/node-health.ts'
import type { ResolvedJoin } from './worker/options.ts'
import type { Watchdog } from './handlers/watchdog/watchdog.ts'
import type { NodeLinks, NodeLinksOptions } from './links/node-links.ts'
import type { Worker, WorkerOptions } from './worker/worker.ts'

export const NO_OFFICE: RoleReport = { role: 'worker', fencingToken: null, jobs: [], sickWorkers: [] }

/** What a membership needs from its node. */
export interface MemberHome {
  readonly options: ResolvedJoin
  readonly logger: Logger
  readonly health: NodeHealth
  readonly describe: () => ServiceDescription<RegisteredWorker>
  /** The node has a client of its own. */
  readonly onClient: (zk: ZooKeeper) => void
  readonly onRole: (change: RoleChange) => void
  /** The node must leave at once. */
  readonly fail: (error: unknown) => void
  readonly failAfterDrain: (error: Error) => void
}

/** What a node's worker and links get from its membership. */
export type WorkerPorts = Pick<
  WorkerOptions,
  'values' | 'newJobResponder' | 'session' | 'nodeSession' | 'lease' | 'officeToken' | 'role'
> &
  Pick<NodeLinksOptions, 'listen' | 'network' | 'queues'>

/** How a node belongs to its cluster: as a peer on the servers, or through a hub. The node calls the methods in this order. */
export interface Membership<Tasks> {
  readonly cluster: ClusterClient<Tasks> | undefined
  readonly role: NodeRole
  readonly isConnected: boolean
  /** A node without a port has the port 0. */
  readonly endpoint: Endpoint
  readonly partitionTokens: Pick<PartitionTokens, 'take'>
  /** Present if handlers run in the node's own thread. */
  readonly watchdog?: Watchdog | undefined
  connect(): Promise<WorkerPorts>
  register(worker: Worker, links: NodeLinks): Promise<void>
  /** Begins to campaign, or to offer the worker to the leader. */
  start(): Promise<void>
  /** The node's description has changed. Resolves when the registry has it, and never rejects. */
  publish(): Promise<void>
  /** `left` resolves when the worker has no tasks any more. */
  leave(left: Promise<void>, hurry: AbortSignal): Promise<unknown>
  close(closeWorker: () => Promise<void>): Promise<void>
}
