import { isDeepStrictEqual } from 'node:util'
import type { ZooKeeper } from '@conclave/client'
import {
  formatEndpoint,
  Lifecycle,
  messageOf,
  TypedEmitter,
  type Endpoint,
  type Logger,
  type Network,
  type Platform,
  type Timer,
} from '@conclave/core'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { mergeHubs, type HubsHealth } from '../../base/members/hub-health.ts'
import { candidateOf } from '../../base/members/candidate-data.ts'
import type { ClusterNetwork } from '../../base/secret/cluster-network.ts'
import { StatusCache } from './status-cache.ts'
import { statusOf, type ClusterStatus } from './status.ts'
import type { NodeReport } from '../../base/members/node-report.ts'
import type { OwnHub } from './own-hub.ts'
import { ReportLink } from './report-link.ts'

/** The events of a `ClusterObserver`. */
export interface ClusterObserverEvents {
  /** Nodes, agents or jobs have changed on the servers, or the health of a hub has changed. */
  status: ClusterStatus
  /** A node has sent live figures: about once per second, and at each change of its role. */
  report: NodeReport
  /** The connection to a node has ended. The process has usually died. */
  lost: { readonly nodeId: string }
}

/** Changes within this time are coalesced into one event. */
const GATHER_MS = 20
/** Each event reads all workers, so a large cluster gathers for longer. */
const GATHER_MS_PER_WORKER = 1

export interface ClusterObserverOptions {
  readonly zk: ZooKeeper
  readonly cluster: string
  readonly layout: ClusterLayout
  readonly platform: Platform
  readonly logger: Logger
  readonly network: ClusterNetwork
  readonly ownHub?: OwnHub | undefined
}

/**
 * Follows a cluster. It learns from the servers which nodes and jobs there are, and from the nodes themselves what they are
 * doing. The live figures never pass through the servers.
 */
export class ClusterObserver {
  readonly #options: ClusterObserverOptions
  readonly #cache: StatusCache
  readonly #events = new TypedEmitter<ClusterObserverEvents>()
  readonly #lifecycle = new Lifecycle('the observer of the cluster')
  /** By address. A worker that becomes the leader keeps its address. */
  readonly #links = new Map<string, ReportLink>()
  /** The health of the hubs as each node reports it, by the id of that node. */
  readonly #hubs = new Map<string, HubsHealth>()
  #unfollowHub: (() => void) | undefined
  #network: Network | undefined
  #gathering: Timer | undefined
  #status: ClusterStatus | undefined

  /** Use `Cluster.observe` instead. */
  constructor(options: ClusterObserverOptions) {
    this.#options = options
    this.#cache = new StatusCache(options.zk, options.layout)
  }

  /** The latest status. */
  get status(): ClusterStatus {
    return (this.#status ??= this.#read())
  }

  /** Calls the listener at each event of that name. Returns a function that removes the listener. */
  on<Name extends keyof ClusterObserverEvents>(
    name: Name,
    listener: (event: ClusterObserverEvents[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  /** Resolves when the status is known. The nodes send their first figures soon after. */
  async start(): Promise<void> {
    this.#lifecycle.start()
    for (const name of ['added', 'changed', 'removed'] as const) this.#cache.on(name, () => this.#gather())
    this.#cache.on('removed', ({ path }) => {
      // Report this without delay: users measure how long a failover takes.
      if (path.startsWith(this.#options.layout.election)) this.#update()
    })
    await this.#cache.start()
    this.#unfollowHub = this.#options.ownHub?.events.on('changed', () => this.#gather())
    this.#update()
  }

  /** Ends all events and connections. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      this.#gathering?.cancel()
      this.#unfollowHub?.()
      for (const link of this.#links.values()) link.close()
      await this.#cache.close()
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #gather(): void {
    const delayMs = Math.max(GATHER_MS, GATHER_MS_PER_WORKER * (this.#status?.workers.length ?? 0))
    this.#gathering ??= this.#options.platform.clock.setTimer(delayMs, () => this.#update(), {
      unref: true,
    })
  }

  #update(): void {
    if (this.#lifecycle.state !== 'started') return
    this.#gathering?.cancel()
    this.#gathering = undefined
    const last = this.#status
    this.#status = this.#read()
    this.#noticeLost(last, this.#status)
    void this.#openNetwork().then(() => this.#connect())
    this.#events.emit('status', this.#status)
  }

  /** The leader relays the reports of the nodes without a port, so no connection ends with them. */
  #noticeLost(last: ClusterStatus | undefined, { workers }: ClusterStatus): void {
    const present = new Set(workers.map(({ nodeId }) => nodeId))
    for (const { nodeId, port } of last?.workers ?? [])
      if (port === 0 && !present.has(nodeId)) this.#events.emit('lost', { nodeId })
  }

  #read(): ClusterStatus {
    const { cluster, layout, logger, ownHub } = this.#options
    const hubs = mergeHubs([ownHub?.view ?? [], ...this.#hubs.values()].flat())
    return { ...statusOf(cluster, layout, this.#cache, logger), ...(hubs && { hubs }) }
  }

  #noteHubs(nodeId: string, view: HubsHealth | undefined): void {
    if (isDeepStrictEqual(view, this.#hubs.get(nodeId))) return
    if (view === undefined) this.#hubs.delete(nodeId)
    else this.#hubs.set(nodeId, view)
    this.#update()
  }

  /** Reads the cluster's secret once there is a node. Without nodes, there may be no cluster. */
  async #openNetwork(): Promise<void> {
    const { network, logger } = this.#options
    if (this.#network !== undefined || this.status.candidates.length === 0) return
    try {
      this.#network = await network.open()
    } catch (error) {
      logger.log('warn', 'there are no live figures', { reason: messageOf(error) })
    }
  }

  /** Connects to all nodes. Every node is a candidate in the election, and its znode there contains its address. */
  #connect(): void {
    if (this.#network === undefined || this.#lifecycle.state !== 'started') return
    const { election } = this.#options.layout
    const present = new Set<string>()
    for (const name of this.#cache.childrenOf(election)) {
      const candidate = candidateOf(this.#cache.get(`${election}/${name}`)!.data)
      if (candidate === undefined) continue
      present.add(formatEndpoint(candidate.endpoint))
      this.#add(candidate.endpoint)
    }
    for (const [address, link] of this.#links) {
      // A leaving node is no longer a candidate, but still reports.
      if (present.has(address) || link.isOpen) continue
      link.close()
      this.#links.delete(address)
    }
  }

  #add(endpoint: Endpoint): void {
    const address = formatEndpoint(endpoint)
    if (this.#links.has(address)) return
    const link = new ReportLink(this.#options.platform, this.#network!, endpoint, {
      onReport: report => {
        this.#noteHubs(report.nodeId, report.hubs)
        this.#events.emit('report', report)
      },
      onLost: nodeId => {
        this.#noteHubs(nodeId, undefined)
        this.#events.emit('lost', { nodeId })
        this.#connect()
      },
    })
    this.#links.set(address, link)
  }
}
