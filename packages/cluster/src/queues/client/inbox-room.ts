import type { TaskKind } from '../../base/tasks/step-request.ts'
import { decodeReference } from '../../storage/values/value-reference.ts'
import { digestOf, type Tally, type Unread, type Usage } from '../model/inbox-usage.ts'
import {
  CAPACITY,
  MAX_KINDS,
  MAX_QUEUES,
  TASK_BYTES,
  TOO_MANY_QUEUES,
  jsonBytes,
  TOO_MANY_KINDS,
} from '../model/limits.ts'
import type { Command } from '../model/messages.ts'
import { DEFAULT_SETTINGS } from '../model/queue-settings.ts'
import type { Entry } from './outbox.ts'

/** The names of this many frames, and of the reserve, fit into one reply of a server. */
export const MAX_INBOX_FRAMES = 10_000
export const MAX_INBOX_BYTES = 64 * 1024 * 1024
/** Commands may exceed both limits by this factor, so that a full inbox still takes a pause or an event. */
const COMMAND_RESERVE = 1.125
/** The tally lists the kinds, and each frame writes the whole tally. */
export const MAX_INBOX_KINDS = 2_000
/** The overhead of one item in a frame, besides its value and its options. */
const ITEM_BYTES = 4
/** Events and cancellations name no queue. No digest is empty. */
const NO_QUEUE = ''

const NO_LEADER = 'no leader takes tasks, and the inbox has'
const INBOX_FULL = `${NO_LEADER} ${MAX_INBOX_FRAMES} batches or ${MAX_INBOX_BYTES / 2 ** 20} MiB`

/** Decides what the next frame may bring into the inbox. It applies the limits that a leader would apply. */
export class InboxRoom {
  readonly #usage: Usage
  readonly #frames: number
  readonly #serial: number
  readonly #unread = new Map<string, Unread>()
  readonly #total = { tasks: 0, frameBytes: 0, kinds: 0, queues: 0 }
  /** The digests of the queues and the kinds of this frame. */
  readonly #digests = new Map<string | TaskKind, string>()

  /** `frames` is the number of znodes in the inbox. */
  constructor(usage: Usage, tally: Tally, frames: number) {
    this.#usage = usage
    this.#frames = frames
    this.#serial = Math.max(tally.serial, usage.serial) + 1
    this.#total.queues = Object.keys(usage.queues).length
    // Leaders of earlier releases publish no usage, but they empty the inbox.
    for (const [queue, unread] of frames === 0 ? [] : Object.entries(tally.queues))
      if (unread.serial > usage.serial) this.#open(queue, structuredClone(unread))
  }

  /** Whether the inbox has room for a frame that was first sent to a leader. */
  get takesAnyFrame(): boolean {
    return !this.#isFull(COMMAND_RESERVE)
  }

  /** The tally with everything that `take` has accepted. */
  get tally(): Tally {
    return { serial: this.#serial, queues: Object.fromEntries(this.#unread) }
  }

  /** Counts the entry, or returns why there is no room for it. */
  take({ what, line }: Pick<Entry, 'what' | 'line'>): string | undefined {
    if (!('kind' in what)) return this.#takeCommand(what, line)
    const { kind, placing } = what
    const kindBytes = this.#digests.has(kind) ? 0 : jsonBytes(kind)
    const [queue, kindDigest] = [this.#digestOf(kind.queue), this.#digestOf(kind)]
    const isNewKind = this.#unread.get(queue)?.kinds.includes(kindDigest) !== true
    const reason = this.#isFull(1)
      ? INBOX_FULL
      : (this.#whyNoQueue(queue) ?? this.#whyFull(queue) ?? (isNewKind ? this.#whyNoKind() : undefined))
    if (reason !== undefined) return reason
    const ownBytes = Buffer.byteLength(line) + (placing === undefined ? 0 : jsonBytes(placing))
    const unread = this.#count(queue, ownBytes + kindBytes)
    // A task with options also has an object of details.
    unread.bytes += ownBytes + (placing === undefined ? 1 : 2) * TASK_BYTES
    if (placing?.inputOwner !== undefined) unread.bytes += decodeReference(line).bytes
    unread.tasks++
    this.#total.tasks++
    if (!isNewKind) return undefined
    unread.kinds.push(kindDigest)
    this.#total.kinds++
    return undefined
  }

  #takeCommand(command: Command, line: string): string | undefined {
    if (!this.takesAnyFrame) return INBOX_FULL
    const queue = command.type === 'configure' ? this.#digestOf(command.queue) : NO_QUEUE
    const reason = this.#whyNoQueue(queue)
    if (reason !== undefined) return reason
    const unread = this.#count(queue, Buffer.byteLength(line) + jsonBytes(command))
    if (command.type === 'configure' && command.changes.maxBytes !== undefined)
      unread.maxBytes = command.changes.maxBytes ?? DEFAULT_SETTINGS.maxBytes
    return undefined
  }

  #isFull(factor: number): boolean {
    return this.#frames >= factor * MAX_INBOX_FRAMES || this.#total.frameBytes >= factor * MAX_INBOX_BYTES
  }

  #whyNoQueue(queue: string): string | undefined {
    const isKnown = this.#unread.has(queue) || !this.#isNew(queue)
    if (isKnown || this.#total.queues < MAX_QUEUES) return undefined
    return this.#usage.hasUnusedQueues
      ? `no leader takes tasks, and the cluster has ${MAX_QUEUES} queues`
      : TOO_MANY_QUEUES
  }

  #whyFull(queue: string): string | undefined {
    const [storedBytes = 0, storedMax = DEFAULT_SETTINGS.maxBytes] = this.#usage.queues[queue] ?? []
    const { bytes = 0, maxBytes = storedMax } = this.#unread.get(queue) ?? {}
    if (storedBytes + bytes >= maxBytes)
      return `its tasks, with those in the inbox, have reached its maxBytes of ${maxBytes}`
    const { tasks, frameBytes } = this.#total
    const growth = Math.max(tasks / CAPACITY.tasks, (frameBytes + tasks * TASK_BYTES) / CAPACITY.bytes)
    return this.#usage.fill + growth < 1 ? undefined : 'all queues together, with the inbox, are full'
  }

  /** The usage does not name the leader's kinds, so the inbox may add `MAX_INBOX_KINDS` beyond the limit. */
  #whyNoKind(): string | undefined {
    const kinds = 'different combinations of queue, name and labels'
    if (this.#total.kinds >= MAX_INBOX_KINDS) return `${NO_LEADER} tasks with ${MAX_INBOX_KINDS} ${kinds}`
    return this.#usage.kinds > MAX_KINDS ? `no leader takes tasks, and ${TOO_MANY_KINDS}` : undefined
  }

  #count(queue: string, frameBytes: number): Unread {
    const unread =
      this.#unread.get(queue) ??
      this.#open(queue, { serial: 0, tasks: 0, frameBytes: 0, bytes: 0, kinds: [] })
    unread.serial = this.#serial
    unread.frameBytes += ITEM_BYTES + frameBytes
    this.#total.frameBytes += ITEM_BYTES + frameBytes
    return unread
  }

  #open(queue: string, unread: Unread): Unread {
    this.#unread.set(queue, unread)
    this.#total.tasks += unread.tasks
    this.#total.frameBytes += unread.frameBytes
    this.#total.kinds += unread.kinds.length
    if (this.#isNew(queue)) this.#total.queues++
    return unread
  }

  #isNew(queue: string): boolean {
    return queue !== NO_QUEUE && !Object.hasOwn(this.#usage.queues, queue)
  }

  #digestOf(named: string | TaskKind): string {
    // The other options of a kind count towards no limit. Each task may have its own priority.
    const nameOf = ({ task, needs = [] }: TaskKind): string => JSON.stringify([task, needs])
    if (!this.#digests.has(named))
      this.#digests.set(named, digestOf(typeof named === 'string' ? named : nameOf(named)))
    return this.#digests.get(named)!
  }
}
