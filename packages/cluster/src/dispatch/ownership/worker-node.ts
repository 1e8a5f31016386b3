import { servesQueue, type WorkerPayload } from '../../base/members/worker-payload.ts'
import type { Tenure } from '../../base/tasks/tenure.ts'

/** What a leader knows about a node. docs/state-machines/ownership.md has the diagram. */
export type NodeState =
  /** Only a record of its tasks names the node. A former leader is not in the registry until it rejoins. */
  | 'recorded'
  /** The node is in the registry. Its first link is due, or its link has just broken. */
  | 'expected'
  /** Only this state gets new tasks. */
  | 'linked'
  /** The link is open, but the node has stopped renewing its lease, or misses the answers. */
  | 'silent'
  /** The node has had no link for too long, so it keeps only its exclusive tasks. */
  | 'absent'
  /** Its lease has ended too. */
  | 'lapsed'

/** The states from which each state can be entered. A node that is gone has no state: the leader forgets it. */
const SOURCES: Readonly<Record<Exclude<NodeState, 'recorded'>, readonly NodeState[]>> = {
  expected: ['recorded', 'linked', 'silent'],
  linked: ['recorded', 'expected', 'silent', 'absent', 'lapsed'],
  silent: ['linked'],
  absent: ['recorded', 'expected'],
  lapsed: ['recorded', 'expected', 'absent', 'lapsed'],
}

/** A node's lease has ended. */
export interface Lapse {
  /** The queues whose longer leases still run. */
  readonly except: readonly string[]
  /** A stopping hub has given the node a grace period, so it keeps its recorded tasks until it is gone. */
  readonly hasGrace: boolean
}

/** One process. Its workers share its link, its lease and its death. */
export class WorkerNode {
  readonly id: string
  readonly workerIds = new Set<string>()
  /** When the leader first heard of the node. */
  readonly knownSinceMs: number
  /** The node was in the registry at the start of the term, and has not linked since. */
  isInherited = false
  /** The registry entry of an inherited node. */
  payload: WorkerPayload | undefined
  /** Its port refuses connections, so the node is probably dead. */
  isSuspected = false
  inFlightCount = 0
  /** The node runs a suspect task, and gets no other task until this time. */
  isolatedUntilMs = 0
  #state: NodeState
  #lapse: Lapse | undefined

  constructor(id: string, state: NodeState, nowMs: number = 0) {
    this.id = id
    this.#state = state
    this.knownSinceMs = nowMs
  }

  get state(): NodeState {
    return this.#state
  }

  /** Present in the state `lapsed`. */
  get lapse(): Lapse | undefined {
    return this.#lapse
  }

  get hasLink(): boolean {
    return this.#state === 'linked' || this.#state === 'silent'
  }

  get isAbsent(): boolean {
    return this.#state === 'absent' || this.#state === 'lapsed'
  }

  /** Ignores outdated news, such as a suspicion about a node that has linked again. */
  enter(state: keyof typeof SOURCES, lapse?: Lapse): void {
    if (!SOURCES[state].includes(this.#state)) return
    this.#state = state
    this.#lapse = lapse
    if (state === 'linked') this.isInherited = this.isSuspected = false
  }

  /** Whether its lease for this queue has ended. Here and below, no queue means a job. */
  hasLapsed(queue: string | undefined): boolean {
    return this.#lapse?.except.every(each => each !== queue) === true
  }

  /** Whether the end of its lease has taken such a task from the node. */
  hasForfeited(tenure: Tenure, queue: string | undefined): boolean {
    return tenure !== 'session' && this.hasLapsed(queue) && !this.#lapse!.hasGrace
  }

  /** Whether an earlier leader may have given it tasks of this queue. */
  hasServed(queue: string | undefined): boolean {
    return this.payload !== undefined && (queue === undefined || servesQueue(this.payload, queue))
  }

  /** Whether it may still run such tasks without a record. A grace period covers only recorded tasks. */
  mayHideTasks(queue: string | undefined): boolean {
    return this.hasServed(queue) && !this.hasLapsed(queue)
  }
}
