import type { CandidateReport, InstanceReport, ReplicaReport, ShardsReport } from '@conclave/core'

/** Identifies one thread of a replica. */
export type Sender = unknown

/** The sender of the messages on a module's IPC channel. */
export const CHANNEL: Sender = 'channel'

/** A program may open and close nodes for ever, so the agent lists only the newest. */
const MAX_NODES = 64

interface Thread {
  /** Set once the thread has opened a session. */
  pid?: number
  /** The paths of the elections that it leads. */
  readonly elections: Set<string>
  /** The paths of the elections whose leaders this machine cannot reach. */
  readonly cutOffFrom: Set<string>
  readonly candidacies: Map<string, CandidateReport>
  readonly instances: Map<string, InstanceReport>
  readonly shards: Map<string, ShardsReport>
}

/** The reports without the means to change them. */
export type ReportsView = Readonly<
  Omit<ReplicaReports, 'add' | 'forget' | 'declaredShards' | 'failedHandOvers'> &
    Record<'declaredShards' | 'failedHandOvers', ReadonlySet<string>>
>

/** What the threads of a replica have said about their nodes, elections, service instances and shards. */
export class ReplicaReports {
  /** Set once the replica is a member of a cluster. */
  member: Extract<ReplicaReport, { type: 'role' }> | undefined
  /** A replica has a node for each connection that works, in any of its processes. */
  nodeIds: readonly string[] = []
  /** How far the replica has ever got with a session. */
  session: 'none' | 'connecting' | 'opened' = 'none'
  /** Whether it has connected without a timeout. Such a program serves before it has a session. */
  isPatient = false
  /** Whether such a program still waits for `connectCluster`, and so answers 503 on the routes that need the cluster. */
  awaitsCluster = false
  /** Why the node fails its own checks. */
  nodeProblem: string | undefined
  /** Set once the `lead` of a service has rejected. */
  leadFailure: string | undefined
  /** Set once a shard has newly failed to load, or `serve` has rejected. */
  shardFailure: string | undefined
  /** The paths of the shards that the program means to serve. */
  readonly declaredShards = new Set<string>()
  /** The elections that the replica was asked to hand over, but could not. */
  readonly failedHandOvers = new Set<string>()
  /** The thread whose node speaks for the replica. */
  #joiner: Sender
  readonly #threads = new Map<Sender, Thread>()

  /** The paths of the user's elections that the replica leads. */
  get leads(): readonly string[] {
    return [...new Set([...this.#threads.values()].flatMap(({ elections }) => [...elections]))]
  }

  /** Whether this machine cannot reach the leader of one of the replica's services, although another machine can. */
  get isCutOff(): boolean {
    return [...this.#threads.values()].some(({ cutOffFrom }) => cutOffFrom.size > 0)
  }

  /** The processes that have opened a session, and still run. */
  get pids(): readonly number[] {
    return [...new Set([...this.#threads.values()].flatMap(({ pid }) => pid ?? []))]
  }

  get instances(): readonly InstanceReport[] {
    return [...this.#threads.values()].flatMap(({ instances }) => [...instances.values()])
  }

  get shards(): readonly ShardsReport[] {
    return [...this.#threads.values()].flatMap(({ shards }) => [...shards.values()])
  }

  /** Whether a node has begun to join a cluster. It may be a member already. */
  get hasJoiner(): boolean {
    return this.#joiner !== undefined
  }

  /** Returns `undefined` unless the replica campaigns with the `lead` of a service, and can therefore hand over. */
  candidacy(election: string): CandidateReport | undefined {
    return [...this.#threads.values()]
      .find(({ candidacies }) => candidacies.has(election))
      ?.candidacies.get(election)
  }

  speaksForReplica(sender: Sender): boolean {
    return sender === CHANNEL || sender === (this.#joiner ?? sender)
  }

  add(report: ReplicaReport, sender: Sender): void {
    const speaks = this.speaksForReplica(sender)
    switch (report.type) {
      case 'connecting':
        if (this.session === 'none') this.session = 'connecting'
        this.isPatient ||= report.isPatient
        return
      case 'awaitsCluster':
        this.awaitsCluster = report.isWaiting
        return
      case 'opened':
        this.session = 'opened'
        this.#threadOf(sender).pid = report.process?.pid
        return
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
      case 'cutOff':
        if (report.isCutOff) this.#threadOf(sender).cutOffFrom.add(report.election)
        else this.#threadOf(sender).cutOffFrom.delete(report.election)
        return
      case 'candidate':
        this.#threadOf(sender).candidacies.set(report.election, report)
        return
      case 'resigned':
        this.#threadOf(sender).candidacies.delete(report.election)
        if (report.error !== undefined)
          this.leadFailure = `its lead of ${report.election} has rejected with ${report.error}`
        return
      case 'handOverFailed':
        this.failedHandOvers.add(report.election)
        return
      case 'shardsDeclared':
        this.declaredShards.add(report.path)
        return
      case 'shards':
        this.#threadOf(sender).shards.set(report.path, report)
        this.shardFailure ??= report.failure && `in the service ${report.serviceName}, ${report.failure}`
        return
      case 'shardsEnded':
        this.#threadOf(sender).shards.delete(report.path)
        this.declaredShards.delete(report.path)
        this.shardFailure ??= report.error && `its serve of ${report.path} has rejected with ${report.error}`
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

  #threadOf(sender: Sender): Thread {
    const thread = this.#threads.get(sender) ?? {
      elections: new Set(),
      cutOffFrom: new Set(),
      candidacies: new Map(),
      instances: new Map(),
      shards: new Map(),
    }
    this.#threads.set(sender, thread)
    return thread
  }
}
