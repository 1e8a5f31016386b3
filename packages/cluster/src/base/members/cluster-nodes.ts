import { messageOf, type Endpoint, type Logger } from '@conclave/core'
import { ServiceRegistry, type ServiceCache } from '@conclave/discovery'
import { LeaderElection, type Leader } from '@conclave/recipes'
import { WORKERS_SERVICE, type ClusterZnodes } from '../znodes/layout.ts'
import type { HandlerNames } from '../tasks/task-names.ts'
import { registeredWorkerOf } from './presence.ts'
import { candidateOf, type Candidate } from './candidate-data.ts'
import { isWorkerPayload } from './worker-payload.ts'

/** A pool of handlers. */
export interface CallablePool extends HandlerNames {
  readonly name: string
  /** It is paused, blocked or closing. */
  readonly isResting: boolean
}

/** A node that runs calls. Each pool of handlers counts as a node of its own. */
export interface CallableNode {
  readonly nodeId: string
  readonly pool?: CallablePool | undefined
  /** The full names of the node's tasks. If absent, the caller must ask the node. */
  readonly tasks?: readonly string[]
  /** Set for a leader that only leads. It gets calls only while no worker can take them. */
  readonly isLeader: boolean
  /** Whether the registry says that the node's health checks fail. */
  readonly isFailing?: boolean
  /** For a node without a port: the id of the leader that forwards its links. */
  readonly relay?: string | undefined
}

/** A node and its address. */
export interface ReachableNode extends CallableNode {
  readonly endpoint: Endpoint
}

type LeaderInfo = Candidate & Pick<Leader, 'fencingToken'>

export interface ClusterSource extends ClusterZnodes {
  readonly logger: Logger
}

/** Follows the nodes of a cluster: the workers in the registry, and the leader. */
export class ClusterNodes {
  readonly #source: ClusterSource
  readonly #workers: ServiceCache
  readonly #onChange: () => void
  readonly #closing = new AbortController()
  #leader: LeaderInfo | undefined

  constructor(source: ClusterSource, onChange: () => void) {
    this.#source = source
    this.#onChange = onChange
    this.#workers = new ServiceRegistry(source.zk, source.layout.root).instances(WORKERS_SERVICE)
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
      const tasks = nodes.get(nodeId)?.tasks
      nodes.set(nodeId, { nodeId, endpoint, isLeader: !worksWhileLeading, ...(tasks && { tasks }) })
    }
    return [...nodes.values()]
  }

  /** `current`, the pools of handlers, and the nodes with tasks but without a port. `forwarder` passes links on to those. */
  callable(forwarder: Pick<ReachableNode, 'nodeId' | 'endpoint'> | undefined): readonly ReachableNode[] {
    const further = this.#workers.current.flatMap(({ id, address, port, payload }): ReachableNode[] => {
      const endpoint = port === null ? forwarder?.endpoint : { host: address, port }
      if (endpoint === undefined || !isWorkerPayload(payload)) return []
      const relay = port === null ? forwarder?.nodeId : undefined
      const common = { endpoint, relay, isLeader: false, isFailing: payload.healthProblem !== undefined }
      const pools = poolsOf(payload).map(pool => ({
        ...common,
        nodeId: `${id}/${pool.name}`,
        tasks: [],
        pool,
      }))
      const { tasks } = payload
      return port === null && tasks.length > 0 ? [{ ...common, nodeId: id, tasks }, ...pools] : pools
    })
    return [...this.current, ...further]
  }

  get leader(): LeaderInfo | undefined {
    return this.#leader
  }

  /** Asks the servers, because `callable` lacks a worker that has started a moment ago. */
  async readPools(): Promise<CallablePool[]> {
    const { zk, layout } = this.#source
    await zk.sync(layout.root)
    const workers = await new ServiceRegistry(zk, layout.root).list(WORKERS_SERVICE)
    return workers.flatMap(({ payload }) => poolsOf(payload))
  }

  /** Resolves when the present workers and the leader are known. */
  async start(): Promise<void> {
    for (const name of ['added', 'changed', 'removed'] as const) this.#workers.on(name, this.#onChange)
    const { zk, layout, logger } = this.#source
    const leaders = new LeaderElection(zk, layout.election).observe({ signal: this.#closing.signal })
    const [, first] = await Promise.all([this.#workers.start(), leaders.next()])
    this.#leader = infoOf(first.value ?? null)
    this.#follow(leaders).catch((error: unknown) => {
      logger.log('warn', 'the leader of the cluster is unknown from now on', { reason: messageOf(error) })
    })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#workers.close()
  }

  async #follow(leaders: AsyncIterable<Leader | null>): Promise<void> {
    for await (const leader of leaders) {
      this.#leader = infoOf(leader)
      this.#onChange()
    }
  }
}

function infoOf(leader: Leader | null): LeaderInfo | undefined {
  const candidate = candidateOf(leader?.data ?? null)
  return candidate && { ...candidate, fencingToken: leader!.fencingToken }
}

function poolsOf(payload: unknown): CallablePool[] {
  const { queues = [], presence } = registeredWorkerOf(payload) ?? {}
  return queues.flatMap(({ queue, handlers, state }, at) => {
    const name = presence?.pools?.[at]
    return name === undefined || handlers === undefined
      ? []
      : { name, queue, handlers, isResting: state !== 'working' }
  })
}
