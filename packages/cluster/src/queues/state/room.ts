import type { QueueEntry } from '../ledger/catalogue/catalogue.ts'
import type { Ledger } from '../ledger/ledger.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import { RESERVE, SMALL_QUEUE_SHARE, type Capacity } from '../model/limits.ts'
import { rememberedOn, shelvesOf, storedOf } from '../shelf/shelf-counts.ts'

/**
 * What wants room. Each tier may go further beyond the limits than the tier before it, so that work that has begun can end
 * and free its room.
 */
export const Tier = {
  /** An add, or the first attempt at a flow. */
  begin: 0,
  /** A further attempt at a flow, or the first attempt at a child. */
  resume: 1,
  /** A step or a child of an attempt that runs. Refusing a step wastes its work. */
  record: 2,
} as const
export type Tier = (typeof Tier)[keyof typeof Tier]

const OUTSIDE_STORE = 'outside the store'
const MIN_SLACK_BYTES = 256 * 1024
const MIN_JOURNAL_BYTES = 64 * 1024
/** The share of the cluster's capacity that the running attempts of one queue may record beyond its slack. */
const RECORD_SHARE = 1 / 16

/** The part of `Load` that the limits depend on. */
export interface Sizes {
  readonly ledger: Ledger
  readonly capacity: Capacity
  readonly fill: number
  readonly isFoldBehind: boolean
  readonly storeObstacle?: string | undefined
}

/** How many more bytes of tasks the queue may take. It is negative beyond the limit. */
export function roomOf(state: Sizes, queue: QueueEntry, tier: Tier): number {
  return Math.min(roomInQueue(state, queue, tier), roomInCluster(state, queue, tier))
}

/** Like `roomOf`, for journals. They have a share of their own, so flows can run in a queue full of inputs. */
export function journalRoomOf(state: Sizes, queue: QueueEntry, tier: Tier): number {
  const partBytes = Math.max(((2 + tier) / 16) * queue.bytes, (1 + tier) * MIN_JOURNAL_BYTES)
  // Cap that share: `queue.bytes` includes large inputs, and can be far more than the servers could hold.
  const lastBytes = (RESERVE + (5 + tier) / 32 - state.fill) * state.capacity.bytes
  return Math.max(roomOf(state, queue, tier), Math.min(partBytes - queue.journalBytes, lastBytes))
}

/** How far the flows that have begun may exceed `maxBytes`. */
export function slackOf({ settings }: QueueEntry): number {
  return Math.max(settings.maxBytes / 8, MIN_SLACK_BYTES)
}

/** Returns why the queue takes no task now. */
export function whyFull(state: Sizes, queue: QueueEntry): string | undefined {
  const { ledger, capacity, storeObstacle } = state
  const note = storeObstacle === undefined ? '' : `, and ${storeObstacle}`
  if (roomInQueue(state, queue, Tier.begin) <= 0)
    return `${countedContentOf(ledger, queue)} have reached its maxBytes of ${queue.settings.maxBytes}${note}`
  if (roomInCluster(state, queue, Tier.begin) <= 0) {
    const all = contentOf(ledger.catalogue.queues.values(), 'the')
    const content = ledger.shelves.size === 0 ? all : `${all} ${OUTSIDE_STORE}`
    const limit =
      ledger.tasks.count / capacity.tasks < state.fill ? `${capacity.bytes} bytes` : `${capacity.tasks} tasks`
    return `${content} of all queues together have reached the cluster's limit of ${limit}${note}`
  }
  return state.isFoldBehind ? 'the servers do not store the tasks as fast as they arrive' : undefined
}

function roomInQueue({ capacity }: Sizes, queue: QueueEntry, tier: Tier): number {
  const room = queue.settings.maxBytes - queue.countedBytes
  if (tier === Tier.begin) return room
  return room + slackOf(queue) + (tier === Tier.record ? RECORD_SHARE * capacity.bytes : 0)
}

/** Small queues have a reserve that large queues cannot reach. So no queue can stop the others. */
function roomInCluster({ capacity, fill }: Sizes, queue: QueueEntry, tier: Tier): number {
  const shared = (1 + ((RESERVE - 1) * tier) / Tier.record - fill) * capacity.bytes
  const reserved = (RESERVE + (2 + tier) / 32 - fill) * capacity.bytes
  const smallBytes = (1 + tier) * SMALL_QUEUE_SHARE * capacity.bytes
  return Math.max(shared, Math.min(reserved, smallBytes - queue.bytes))
}

/** Names what counts towards the `maxBytes` of the queue. */
function countedContentOf({ shelves }: Ledger, queue: QueueEntry): string {
  if (queue.countedBytes > queue.bytes) return contentOf([queue], 'its', [...shelvesOf(shelves, queue)])
  return queue.shelvedBytes === 0 ? contentOf([queue]) : `${contentOf([queue])} ${OUTSIDE_STORE}`
}

/** Names what takes the room of these queues and shelves. */
function contentOf(queues: Iterable<QueueEntry>, article = 'its', shelves: readonly Shelf[] = []): string {
  let { keys, bytes: keyBytes } = rememberedOn(shelves)
  let bytes = storedOf(shelves).bytes
  // The summary of a shelf does not tell own ids from dedup keys.
  let ownIds = keys
  for (const queue of queues) {
    bytes += queue.bytes
    keyBytes += queue.rememberedBytes
    keys += queue.rememberedKeys
    ownIds += queue.ownIds.size
  }
  if (keys === 0) return `${article} tasks and dead letters`
  const [what, period] =
    ownIds === 0 ? ['dedup keys', 'dedupMs'] : ['own ids and dedup keys', 'retentionMs or dedupMs']
  const remembered = `${what} of ended tasks (${keys}, with ${keyBytes} bytes, kept for ${period})`
  return keyBytes === bytes ? `${article} ${remembered}` : `${article} tasks, dead letters and ${remembered}`
}
