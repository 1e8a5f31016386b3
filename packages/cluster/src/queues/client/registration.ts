import { ensureWholeCluster } from '../../base/znodes/access.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { TaskId } from '../../base/tasks/task-id.ts'
import type { Frame } from '../model/messages.ts'
import type { QueueSource } from './leader-connection.ts'
import { MAX_FRAME_ITEMS } from './outbox.ts'
import type { QueueRoute } from './queue-route.ts'

/** Blocks of ids start small and grow with use, because unused ids push the counter ahead of the clock. */
const FIRST_BLOCK_IDS = 2 * MAX_FRAME_ITEMS
export const MAX_BLOCK_IDS = 2 ** 19
const BLOCK_GROWTH = 8

/** Creates the znodes of the queues atomically, because a leader serves them once their root appears. */
export async function ensureQueues({ zk, layout }: Pick<QueueSource, 'zk' | 'layout'>): Promise<void> {
  const { root, head, keeper, log, pages, inbox, producers } = layout.queues
  await ensureWholeCluster(zk, layout)
  if ((await zk.exists(root)) !== null) return
  const paths = [root, head, keeper, log, pages, inbox, producers]
  await zk.multi(paths.map(path => ({ op: 'create', path }))).catch(ignoring('NODE_EXISTS'))
}

/** A producer as leaders know it: an ephemeral znode, a block of ids, and the numbers of its frames. */
export class Registration {
  /** The session of the producer's znode. */
  readonly sessionId: bigint
  readonly #route: QueueRoute
  /** The first id of the block. */
  readonly #producer: number
  readonly #blockIds: number
  #frames = 0
  #usedIds = 0
  #isLost = false

  private constructor(route: QueueRoute, sessionId: bigint, producer: number, blockIds: number) {
    this.#route = route
    this.sessionId = sessionId
    this.#producer = producer
    this.#blockIds = blockIds
  }

  /** Tries until a server answers. `previous` is the registration that this one replaces. */
  static async take(route: QueueRoute, signal: AbortSignal, previous?: Registration): Promise<Registration> {
    const usedIds = previous === undefined ? 0 : previous.#usedIds
    const count = Math.min(MAX_BLOCK_IDS, Math.max(FIRST_BLOCK_IDS, BLOCK_GROWTH * usedIds))
    const { producer, sessionId } = await route.register(count, signal)
    return new Registration(route, sessionId, producer, count)
  }

  /** Whether it can send another frame. */
  get isUsable(): boolean {
    return this.hasZnode && this.#usedIds + MAX_FRAME_ITEMS <= this.#blockIds
  }

  get hasZnode(): boolean {
    return !this.#isLost && this.#route.sessionId === this.sessionId
  }

  /** Whether the servers have lost the queues. No leader may then get a frame with this producer's number. */
  get isLost(): boolean {
    return this.#isLost
  }

  lose(): void {
    this.#isLost = true
  }

  get nextFrame(): Pick<Frame, 'producer' | 'number' | 'firstId'> {
    return {
      producer: this.#producer,
      number: this.#frames + 1,
      firstId: (this.#producer + this.#usedIds) as TaskId,
    }
  }

  use({ items }: Frame): void {
    this.#frames++
    this.#usedIds += items.length
  }

  end(): void {
    if (this.hasZnode) this.#route.release(this.#producer)
  }
}
