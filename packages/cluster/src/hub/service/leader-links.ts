import type { Connection, Network } from '@conclave/core'
import { NodeCache } from '@conclave/recipes'
import { FilteredLink } from '../../base/link/filtered-link.ts'
import { passingTo, type LinkEnd } from '../../base/link/link.ts'
import { startLink, type LocalNode } from '../../base/link/own-link.ts'
import { observeLeader, type LeaderInfo } from '../../base/members/observe-leader.ts'
import type { QueueSource } from '../../queues/client/leader-connection.ts'
import { actingLeaderOf, type NodeAddress } from '../../queues/model/leader-address.ts'
import { LinkGuard } from './link-guard.ts'
import type { HubVisitor } from './seats.ts'

/** Passes the links of applications to the node that leads or stands in. That may be the hub's own node. */
export class LeaderLinks {
  readonly #node: LocalNode
  readonly #source: QueueSource
  readonly #network: Network
  /** The node of each link. */
  readonly #links = new Map<LinkEnd, string>()
  readonly #keeper: NodeCache
  #leader: LeaderInfo | null = null
  #target: NodeAddress | null = null

  constructor(node: LocalNode, source: QueueSource, network: Network) {
    this.#node = node
    this.#source = source
    this.#network = network
    this.#keeper = new NodeCache(source.zk, source.layout.queues.keeper)
    for (const name of ['added', 'changed'] as const) this.#keeper.on(name, () => this.#retarget())
  }

  /** The node that gets the links. */
  get target(): NodeAddress | undefined {
    return this.#target ?? undefined
  }

  async follow(signal: AbortSignal): Promise<void> {
    await using keeper = this.#keeper
    await keeper.start()
    for await (const leader of observeLeader(this.#source.zk, this.#source.layout, signal)) {
      this.#leader = leader
      this.#retarget()
    }
  }

  #retarget(): void {
    const target = (this.#target = actingLeaderOf(this.#leader ?? undefined, this.#keeper.current) ?? null)
    for (const [link, nodeId] of this.#links) if (nodeId !== (target?.nodeId ?? nodeId)) link.destroy()
  }

  accept(stream: Connection, visitor: HubVisitor): void {
    const { platform, logger } = this.#source
    const other = this.#target?.nodeId === this.#node.id ? null : this.#target
    const leaderId = other?.nodeId ?? this.#node.id
    const guard = new LinkGuard(visitor, leaderId, (reason, answer) => {
      logger.log('warn', 'the hub has refused a message of an application', {
        secret: visitor.grant.name,
        reason,
      })
      if (answer !== undefined) link.send(answer)
    })
    const link: FilteredLink = new FilteredLink(stream, platform.clock, {
      onIncoming: (header, lines) => guard.check(header, lines),
      onClose: () => this.#links.delete(link),
    })
    this.#links.set(link, leaderId)
    if (other === null) return this.#node.accept(link)
    logger.log('debug', 'a link goes to another node', { leaderId })
    link.start(passingTo(startLink(this.#network.connect(other.endpoint), platform.clock, passingTo(link))))
  }
}
