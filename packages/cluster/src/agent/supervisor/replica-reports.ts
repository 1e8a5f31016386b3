import type { InstanceReport, ReplicaReport } from '@conclave/core'

/** Identifies one thread of a replica. */
export type Sender = unknown

/** The sender of the messages on a module's IPC channel. */
export const CHANNEL: Sender = 'channel'

/** A program may open and close nodes for ever, so the agent lists only the newest. */
const MAX_NODES = 64

/** What the threads of a replica have said about their nodes, elections and service instances. */
export class ReplicaReports {
  /** Set once the replica is a member of a cluster. */
  member: Extract<ReplicaReport, { type: 'role' }> | undefined
  /** A replica has a node for each connection that works, in any of its processes. */
  nodeIds: readonly string[] = []
  /** Why the node fails its own checks. */
  nodeProblem: string | undefined
  /** The thread whose node speaks for the replica. */
  #joiner: Sender
  readonly #threads = new Map<Sender, { elections: Set<string>; instances: Map<string, InstanceReport> }>()

  /** The paths of the user's elections that the replica leads. */
  get leads(): readonly string[] {
    return [...new Set([...this.#threads.values()].flatMap(({ elections }) => [...elections]))]
  }

  get instances(): readonly InstanceReport[] {
    return [...this.#threads.values()].flatMap(({ instances }) => [...instances.values()])
  }

  /** Whether a node has begun to join a cluster. It may be a member already. */
  get hasJoiner(): boolean {
    return this.#joiner !== undefined
  }

  speaksForReplica(sender: Sender): boolean {
    return sender === CHANNEL || sender === (this.#joiner ?? sender)
  }

  add(report: ReplicaReport, sender: Sender): void {
    const speaks = this.speaksForReplica(sender)
    switch (report.type) {
      case 'joining':
        if (speaks) this.#joiner = sender
        return
      case 'role':
        if (!this.nodeIds.includes(report.nodeId))
          this.nodeIds = [...this.nodeIds, report.nodeId].slice(-MAX_NODES)
        if (speaks) this.member = report
        return
      case 'health':
        if (speaks) this.nodeProblem = report.problem && `a check fails: ${report.problem}`
        return
      case 'leading':
        if (report.isLeading) this.#threadOf(sender).elections.add(report.election)
        else this.#threadOf(sender).elections.delete(report.election)
        return
      case 'instance':
        if (report.state === 'left') this.#threadOf(sender).instances.delete(report.path)
        else this.#threadOf(sender).instances.set(report.path, report)
        return
      default:
    }
  }

  forget(sender: Sender): void {
    if (sender === this.#joiner) this.#joiner = undefined
    this.#threads.delete(sender)
  }

  #threadOf(sender: Sender): { elections: Set<string>; instances: Map<string, InstanceReport> } {
    const thread = this.#threads.get(sender) ?? { elections: new Set<string>(), instances: new Map() }
    this.#threads.set(sender, thread)
    return thread
  }
}
