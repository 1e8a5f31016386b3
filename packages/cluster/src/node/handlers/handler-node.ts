import { isHubUrl } from '@conclave/client'
import { deferred } from '@conclave/core'
import type { ResolvedConnection } from '../../connect/options.ts'
import { poolIdOf } from '../../base/link/messages.ts'
import type { Port } from '../../run/borrowed-thread.ts'
import type { StartGate } from '../../run/thread/attempt-host.ts'
import { resolveJoin, type ResolvedJoin } from '../worker/options.ts'
import type { Pool, PoolSpec } from '../worker/pool.ts'
import type { Pools } from '../worker/pools.ts'
import type { Watchdog } from './watchdog/watchdog.ts'
import { BlockWatch } from './block-watch.ts'
import type { ApplicationCalls, NodeCalls, NodeSettings, StartedNode } from './node-calls.ts'
import { PortCalls, sendError } from './port-calls.ts'

/** How long `queue.work` waits until a leader knows the worker. A first election takes milliseconds. */
const ACCEPT_MS = 2_000

/** A node without task modules, as its handlers need it. */
export interface PoolNode {
  readonly id: string
  readonly pools: Pools
  /** Resolves when the registry shows the present pools, so that callers can find them. */
  readonly published: Promise<void>
  readonly valuesFolder: string | undefined
  readonly watchdog?: Watchdog | undefined
  readonly closed: Promise<void>
  close(): Promise<void>
}

export type StartNode = (options: ResolvedJoin) => Promise<PoolNode>

export interface HandlerNodeOptions {
  readonly port: Port
  readonly connection: (application: PortCalls<ApplicationCalls>) => Promise<ResolvedConnection>
  readonly startNode: StartNode
}

interface OpenPool {
  readonly pool: Pool
  readonly maxBlockedMs: number
  hasLostTasks: boolean
  isLeaving?: true
}

/** The node's side of the workers of one connection. */
export class HandlerNode implements NodeCalls {
  readonly #options: HandlerNodeOptions
  readonly #application: PortCalls<ApplicationCalls>
  readonly #pools = new Map<string, OpenPool>()
  #connection: ResolvedConnection | undefined
  #node: PoolNode | undefined
  #watch: BlockWatch | undefined
  #isBlocked = false

  constructor(options: HandlerNodeOptions) {
    this.#options = options
    this.#application = new PortCalls(options.port, this)
  }

  async start({ lead = true, ...place }: NodeSettings): Promise<StartedNode> {
    const connection = await this.#options.connection(this.#application)
    const { connect, platform, layout } = connection
    const node = await this.#options.startNode({
      ...resolveJoin({ connect, cluster: layout.cluster, platform, slots: 1, queues: {}, ...place }),
      ...connection,
      application: {
        isLive: () => this.#pools.size === 0 || this.#hasPool(({ hasLostTasks }) => !hasLostTasks),
        isReady: () => this.#hasPool(({ hasLostTasks, isLeaving }) => !hasLostTasks && !isLeaving),
      },
      onLeaderless:
        lead && !isHubUrl(connect) ? undefined : reason => this.#application.tell('onLeaderless', reason),
    })
    node.closed.catch((error: unknown) => this.#application.tell('onFailure', sendError(error)))
    this.#connection = connection
    this.#node = node
    if (node.watchdog !== undefined)
      node.watchdog.onBlocked = forMs => (this.#onBlocked(forMs), this.#onBlocked(0))
    else
      this.#watch = new BlockWatch({
        clock: platform.clock,
        ping: () => this.#application.call('ping', []),
        isBusy: () => this.#hasPool(({ pool }) => pool.assignments.isHolding),
        onBlocked: forMs => this.#onBlocked(forMs),
      })
    return { nodeId: node.id, valuesFolder: node.valuesFolder }
  }

  async open(spec: PoolSpec, maxBlockedMs: number): Promise<StartGate | undefined> {
    const claim = this.#node!.watchdog?.watchPool(spec.name, maxBlockedMs)
    const pool = await this.#node!.pools.open(spec)
    this.#pools.set(pool.name, { pool, maxBlockedMs, hasLostTasks: false })
    pool.onAssigned = () => this.#watch?.wake()
    this.#watch?.wake()
    if (this.#isBlocked) pool.change({ isBlocked: true })
    const waited = deferred<void>()
    const timer = this.#connection!.platform.clock.setTimer(ACCEPT_MS, waited.resolve)
    await Promise.race([Promise.all([pool.accepted, this.#node!.published]), waited.promise])
    timer.cancel()
    return claim
  }

  change(name: string, change: Parameters<NodeCalls['change']>[1]): void {
    this.#pools.get(name)?.pool.change(change)
  }

  async leave(name: string, withinMs: number): Promise<void> {
    const open = this.#pools.get(name)
    if (open === undefined) return
    open.isLeaving = true
    await open.pool.leave(withinMs)
    if (this.#pools.get(name) === open) this.#pools.delete(name)
    await this.#node!.pools.close(open.pool)
  }

  async close(): Promise<void> {
    this.#watch?.close()
    await this.#node?.close()
  }

  #hasPool(isWanted: (open: OpenPool) => boolean): boolean {
    return [...this.#pools.values()].some(isWanted)
  }

  /** A blocked worker returns the tasks that it has not begun, so that it delays no task that others could run. */
  #onBlocked(forMs: number): void {
    const isBlocked = forMs > 0
    for (const open of this.#pools.values()) {
      const { pool, maxBlockedMs } = open
      if (isBlocked !== this.#isBlocked) pool.change({ isBlocked })
      const isOverdue = forMs >= maxBlockedMs
      if (isOverdue && !open.hasLostTasks && pool.assignments.isHolding) {
        const fields = { workerId: poolIdOf(this.#node!.id, pool.name), maxBlockedMs }
        this.#connection!.logger.log(
          'warn',
          'the event loop is blocked, so the worker loses its tasks',
          fields,
        )
        this.#node!.pools.loseTasks(pool)
      }
      open.hasLostTasks = isOverdue
    }
    this.#isBlocked = isBlocked
  }
}
