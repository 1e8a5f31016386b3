import type { ZooKeeper } from '@conclave/client'
import { messageOf, type Endpoint, type Logger } from '@conclave/core'
import { ServiceRegistry, type ServiceCache } from '@conclave/discovery'
import { LeaderElection, type Leader } from '@conclave/recipes'
import { WORKERS_SERVICE, type ClusterLayout } from '../znodes/layout.ts'
import { candidateOf, type CandidateData } from './observe-leader.ts'
import { isWorkerPayload } from './worker-payload.ts'

/** A node that runs calls. */
export interface CallableNode {
  readonly nodeId: string
  /** The full names of the node's tasks. If absent, the caller must ask the node. */
  readonly tasks?: readonly string[]
  /** Set for a leader that only leads. It gets calls only while no worker can take them. */
  readonly isLeader: boolean
  /** Whether the registry says that the node's health checks fail. */
  readonly isFailing?: boolean
}

/** A node and its address. */
export interface ReachableNode extends CallableNode {
  readonly endpoint: Endpoint
}

export interface ClusterSource {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
  readonly logger: Logger
}

/** Follows the nodes of a cluster: the workers in the registry, and the leader. */
export class ClusterNodes {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #logger: Logger
  readonly #workers: ServiceCache
  readonly #onChange: () => void
  readonly #closing = new AbortController()
  #leader: CandidateData | undefined

  constructor({ zk, layout, logger }: ClusterSource, onChange: () => void) {
    this.#zk = zk
    this.#layout = layout
    this.#logger = logger
    this.#onChange = onChange
    this.#workers = new ServiceRegistry(zk, layout.root).instances(WORKERS_SERVICE)
  }

  get current(): readonly ReachableNode[] {
    const nodes = new Map<string, ReachableNode>()
    for (const { id, address, port, payload } of this.#workers.current) {
      if (port === null || !isWorkerPayload(payload)) continue
      const endpoint = { host: address, port }
      const isFailing = payload.healthProblem !== undefined
      nodes.set(id, { nodeId: id, endpoint, tasks: payload.tasks, isLeader: false, isFailing })
    }
    if (this.#leader !== undefined) {
      const { nodeId, endpoint, worksWhileLeading } = this.#leader
      nodes.set(nodeId, { nodeId, endpoint, isLeader: worksWhileLeading !== true })
    }
    return [...nodes.values()]
  }

  /** Resolves when the present workers and the leader are known. */
  async start(): Promise<void> {
    for (const name of ['added', 'changed', 'removed'] as const) this.#workers.on(name, this.#onChange)
    const leaders = new LeaderElection(this.#zk, this.#layout.election).observe({
      signal: this.#closing.signal,
    })
    const [, first] = await Promise.all([this.#workers.start(), leaders.next()])
    this.#leader = candidateOf(first.value?.data ?? null)
    this.#follow(leaders).catch((error: unknown) => {
      this.#logger.log('warn', 'the leader of the cluster is unknown from now on', {
        reason: messageOf(error),
      })
    })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#workers.close()
  }

  async #follow(leaders: AsyncIterable<Leader | null>): Promise<void> {
    for await (const leader of leaders) {
      this.#leader = candidateOf(leader?.data ?? null)
      this.#onChange()
    }
  }
}
