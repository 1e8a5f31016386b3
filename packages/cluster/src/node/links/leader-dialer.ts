import type { ZooKeeper } from '@conclave/client'
import { formatEndpoint, messageOf, type Endpoint, type Logger, type Platform } from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import { observeLeader, type LeaderInfo } from '../../base/members/observe-leader.ts'
import { decodeLeaderAddress } from '../../queues/model/leader-address.ts'
import type { ClusterLayout } from '../../base/znodes/layout.ts'
import { keepOffering, watchLink } from './offering.ts'
import type { Worker } from '../worker/worker.ts'
import type { NodeLinks } from './node-links.ts'

export interface LeaderDialerOptions {
  readonly zk: ZooKeeper
  readonly layout: ClusterLayout
  readonly platform: Platform
  readonly logger: Logger
  readonly worker: Pick<Worker, 'isLinked'>
  readonly links: Pick<NodeLinks, 'offer'>
  /** The worker has been without a leader for a while. Called once for each outage, and with `undefined` at its end. */
  readonly onLeaderless: (reason: string | undefined) => void
}

/** The links of a node without a port. It offers one to the elected leader, and one to the node that serves the queues: that may be a stand-in. */
export class LeaderDialer {
  readonly #options: LeaderDialerOptions
  readonly #keeper: NodeCache
  readonly #closing = new AbortController()
  /** The functions that end the offers, by address. */
  readonly #offers = new Map<string, () => void>()
  #leader: LeaderInfo | null = null
  #failure: string | undefined
  #stopWatching: (() => void) | undefined

  constructor(options: LeaderDialerOptions) {
    this.#options = options
    this.#keeper = new NodeCache(options.zk, options.layout.queues.keeper)
    for (const name of ['added', 'changed'] as const) this.#keeper.on(name, () => this.#update())
  }

  async start(): Promise<void> {
    this.#followLeaders().catch((error: unknown) => {
      if (!this.#closing.signal.aborted)
        this.#options.logger.log('warn', 'the leader of the cluster is unknown from now on', {
          reason: messageOf(error),
        })
    })
    const { platform, worker, onLeaderless } = this.#options
    this.#stopWatching = watchLink(
      platform.clock,
      () => worker.isLinked,
      isLeaderless => onLeaderless(isLeaderless ? this.#reason : undefined),
    )
    await this.#keeper.start()
    this.#update()
  }

  async close(): Promise<void> {
    this.#closing.abort()
    this.#stopWatching?.()
    for (const end of this.#offers.values()) end()
    await this.#keeper.close()
  }

  async #followLeaders(): Promise<void> {
    const { zk, layout } = this.#options
    for await (const leader of observeLeader(zk, layout, this.#closing.signal)) {
      this.#leader = leader
      this.#update()
    }
  }

  #update(): void {
    if (this.#closing.signal.aborted) return
    const keeper = decodeLeaderAddress(this.#keeper.current)
    // A stand-in works in the name of a leader. Without a leader, the address of the keeper is outdated.
    const nodes = this.#leader === null ? [] : [this.#leader, keeper ?? this.#leader]
    const wanted = new Map(nodes.map(({ endpoint }) => [formatEndpoint(endpoint), endpoint]))
    for (const [address, end] of this.#offers) {
      if (wanted.has(address)) continue
      this.#offers.delete(address)
      end()
    }
    for (const [address, endpoint] of wanted)
      if (!this.#offers.has(address)) this.#offers.set(address, this.#keepOffering(endpoint))
  }

  /** Returns the function that ends the offer. */
  #keepOffering(endpoint: Endpoint): () => void {
    const { platform, links } = this.#options
    return keepOffering(platform, onClose =>
      links.offer(endpoint, error => {
        this.#failure = error?.message
        onClose(error)
      }),
    )
  }

  get #reason(): string {
    if (this.#leader === null)
      return `the cluster '${this.#options.layout.cluster}' has no leader, so no task runs; start a node, or a worker without lead: false`
    const { nodeId, endpoint } = this.#leader
    const cause = this.#failure ?? 'it does not answer, or is too old for workers without a port'
    return `this worker gets no tasks from the leader ${nodeId} at ${formatEndpoint(endpoint)}: ${cause}`
  }
}
