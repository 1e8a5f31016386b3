import type { ZooKeeper } from '@conclave/client'
import type { Endpoint } from '@conclave/core'
import type { ClusterClient } from '../../connect/cluster-connection.ts'
import type { NodeRole } from '../../base/members/node-report.ts'
import type { AnyTaskModule } from '../../base/tasks/task.ts'

/** A change of a node's role. */
export interface RoleChange {
  readonly role: NodeRole
  /** The term of a leader. Each new leader has a higher number. */
  readonly fencingToken?: bigint
}

/** This process as a member of a cluster. */
export interface ClusterNode<Tasks = AnyTaskModule> {
  readonly id: string
  /** With a hub, this is always `worker`, and the node warns of that once. A `LeaderElection` works everywhere. */
  readonly role: NodeRole
  /** The address that leaders connect to. */
  readonly endpoint: Endpoint
  /** The names of the tasks that this node can run. */
  readonly tasks: readonly string[]
  /**
   * A hash of the task modules and of the files that they import from outside `node_modules`. The node runs this version
   * until it ends, even if the files change. Absent without task modules.
   */
  readonly codeVersion?: string | undefined
  /** Why the node gets no work: the reason of its last failed health check. Absent while it is healthy. */
  readonly healthProblem?: string | undefined
  readonly zk: ZooKeeper
  /** The cluster, for calls and jobs of this process. It uses the session of the node. */
  readonly cluster: ClusterClient<Tasks>
  /** Calls the listener at each change of role, so never with a hub. Returns a function that removes the listener. */
  on(name: 'role', listener: (change: RoleChange) => void): () => void
  /**
   * Settles when the node has left the cluster. Rejects with the reason if the program did not call `close`. If the program
   * ignores that failure, it gets a warning, and exits with 1 when it runs out of work.
   */
  readonly closed: Promise<void>
  /**
   * Leaves the cluster gracefully: another node leads at once, the running tasks finish within `drainTimeoutMs`, and
   * all other tasks go to other nodes. The last node of a host first copies its large values to other hosts.
   */
  close(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}
