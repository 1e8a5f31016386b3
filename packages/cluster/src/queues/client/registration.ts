import { NoAuthError, NoNodeError } from '@conclave/client'
import { ensureWholeCluster } from '../../znodes/access.ts'
import { numberAt, reserveNumbers } from '../../znodes/counter.ts'
import { ignoring } from '../../znodes/ignoring.ts'
import { untilAnswered } from '../../znodes/until-answered.ts'
import type { TaskId } from '../../tasks/task-id.ts'
import type { Frame } from '../model/messages.ts'
import type { QueueSource } from './leader-connection.ts'
import { MAX_FRAME_ITEMS } from './outbox.ts'

/** Blocks of ids start small and grow with use, because unused ids push the counter ahead of the clock. */
const FIRST_BLOCK_IDS = 2 * MAX_FRAME_ITEMS
const MAX_BLOCK_IDS = 2 ** 19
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
  /** Stays set after a frame has needed version 2, so an old leader cannot apply later frames first. */
  inboxFormat: 2 | undefined
  /** The session of the producer's znode. */
  readonly sessionId: bigint
  readonly #source: QueueSource
  /** The first id of the block. */
  readonly #producer: number
  readonly #blockIds: number
  #frames = 0
  #usedIds = 0
  #isLost = false

  private constructor(source: QueueSource, producer: number, blockIds: number) {
    this.#source = source
    this.#producer = producer
    this.#blockIds = blockIds
    this.sessionId = source.zk.session.sessionId
  }

  /** Tries until a server answers. `previous` is the registration that this one replaces. */
  static take(source: QueueSource, signal: AbortSignal, previous?: Registration): Promise<Registration> {
    const { zk, layout } = source
    const usedIds = previous === undefined ? 0 : previous.#usedIds
    const count = Math.min(MAX_BLOCK_IDS, Math.max(FIRST_BLOCK_IDS, BLOCK_GROWTH * usedIds))
    const register = async (): Promise<Registration> => {
      // Only a write tells the time of the servers.
      const { mtime } = await zk.setData(layout.queues.producers, null)
      const producer = await reserveNumbers(zk, layout, { count, floor: numberAt(mtime) })
      await zk.create(layout.queues.producer(producer), null, { mode: 'ephemeral' })
      return new Registration(source, producer, count)
    }
    const orCreate = async (error: unknown): Promise<Registration> => {
      // Near the end of a restore, the folder exists, but takes no producer yet.
      if (!(error instanceof NoNodeError || error instanceof NoAuthError)) throw error
      await ensureQueues(source)
      return register()
    }
    return untilAnswered(zk, () => register().catch(orCreate), signal)
  }

  /** Whether it can send another frame. */
  get isUsable(): boolean {
    return this.hasZnode && this.#usedIds + MAX_FRAME_ITEMS <= this.#blockIds
  }

  get hasZnode(): boolean {
    const { zk } = this.#source
    return !this.#isLost && zk.state !== 'lost' && zk.session.sessionId === this.sessionId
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

  /** The znode ends with its session at the latest. */
  end(): void {
    const { zk, layout } = this.#source
    if (this.hasZnode) zk.delete(layout.queues.producer(this.#producer)).catch(() => {})
  }
}
