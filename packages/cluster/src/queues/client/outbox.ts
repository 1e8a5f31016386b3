import { TimeoutError, UsageError, type Clock } from '@conclave/core'
import { Fifo } from '../../dispatch/fifo.ts'
import type { TaskKind, TaskPlacing } from '../../base/tasks/step-request.ts'
import { taskIdAt, type TaskId } from '../../base/tasks/task-id.ts'
import { QueueFullError } from '../model/errors.ts'
import { BATCH_BYTES, jsonBytes, refusalKindOf } from '../model/limits.ts'
import { refusedAdds, type Command, type Frame, type FrameItem, type ItemStatus } from '../model/messages.ts'

export const MAX_FRAME_ITEMS = 2_048
/** The delay before a full queue is tried again. It doubles while the queue takes nothing. */
const FIRST_RETRY_MS = 10
const MAX_RETRY_MS = 250
/** The overhead of one item in a commit, at most. */
const ITEM_BYTES = 64
const KIND_BYTES = new WeakMap<TaskKind, number>()

/** An add or a command that waits for its frame. */
export interface Entry {
  /** `LargeInputs` changes this, the line and the time, before the outbox gets the entry. */
  what: { readonly kind: TaskKind; readonly placing: TaskPlacing | undefined } | Command
  line: string
  /** How long the entry may wait while its queue accepts no add. */
  readonly waitMs: number
  /** Replaces `waitMs` while the queue answers that it is full. A hub's restart needs more patience than that. Default: `waitMs`. */
  readonly roomMs?: number | undefined
  atMs: number
  /** Set once its caller has an answer. */
  isOver: boolean
  /** Set once the entry is sent, so a leader may have applied it. */
  isSent: boolean
  resolve(id: TaskId, status: ItemStatus | undefined): void
  reject(error: unknown): void
}

export function newEntry(
  { what, line, waitMs }: Pick<Entry, 'what' | 'line' | 'waitMs'>,
  clock: Clock,
  resolve: Entry['resolve'],
  reject: Entry['reject'],
): Entry {
  return { what, line, waitMs, atMs: clock.nowMs(), isOver: false, isSent: false, resolve, reject }
}

/** A frame, with the value and the entry of each item. */
export interface Batch {
  readonly frame: Frame
  readonly lines: readonly string[]
  readonly entries: readonly Entry[]
}

interface SendBuffer {
  readonly entries: Fifo<Entry>
  movedAtMs: number
  /** No entry is late before this time. */
  expiresAtMs: number
  /** Set while the queue is full. */
  full:
    | {
        readonly reason: string
        readonly sinceMs: number
        readonly delayMs: number
        readonly retryAtMs: number
      }
    | undefined
}

/** Commands have their own buffer, so that they pass a full queue. No queue has this name. */
const COMMANDS = ''

/** Buffers a producer's unsent entries. Each queue keeps its order, and a full queue blocks no other. */
export class Outbox {
  readonly #buffers = new Map<string, SendBuffer>()
  #inFlight: Batch | undefined

  get isEmpty(): boolean {
    return this.#buffers.size === 0
  }

  /** When `cut` will have a frame. */
  get readyAtMs(): number {
    let atMs = Infinity
    for (const { entries, full } of this.#buffers.values())
      if (entries.length > 0) atMs = Math.min(atMs, full?.retryAtMs ?? 0)
    return atMs
  }

  isInFlight(entry: Entry): boolean {
    return this.#inFlight?.entries.includes(entry) === true
  }

  push(entry: Entry): void {
    const name = bufferOf(entry)
    let buffer = this.#buffers.get(name)
    if (buffer === undefined) {
      buffer = { entries: new Fifo(), movedAtMs: entry.atMs, expiresAtMs: Infinity, full: undefined }
      this.#buffers.set(name, buffer)
    }
    buffer.entries.push(entry)
    buffer.expiresAtMs = Math.min(buffer.expiresAtMs, entry.atMs + shortestWaitOf(entry))
  }

  /**
   * Builds the next frame. `answered`, `putBack` or `failed` must follow. `take` can refuse an entry: a
   * string says why the inbox has no room for it, and an error rejects it for good.
   */
  cut(
    head: Pick<Frame, 'producer' | 'number' | 'firstId'>,
    nowMs: number,
    take?: (entry: Entry) => string | Error | undefined,
  ): Batch | undefined {
    const kinds = new Map<TaskKind, number>()
    const [items, lines, entries]: [FrameItem[], string[], Entry[]] = [[], [], []]
    let bytes = 0
    for (const [name, buffer] of this.#commandsFirst()) {
      if (buffer.full !== undefined && buffer.full.retryAtMs > nowMs) continue
      // Probe a queue that stays full with a single task.
      const end = (buffer.full?.delayMs ?? 0) > FIRST_RETRY_MS ? items.length + 1 : MAX_FRAME_ITEMS
      while (buffer.entries.length > 0 && items.length < Math.min(end, MAX_FRAME_ITEMS)) {
        const entry = buffer.entries.first!
        if (!entry.isOver) {
          bytes += bytesOf(entry, kinds)
          if (items.length > 0 && bytes > BATCH_BYTES) break
          const reason = take?.(entry)
          if (reason === undefined) {
            items.push(itemOf(entry, kinds))
            lines.push(entry.line)
            entries.push(entry)
          } else if (typeof reason !== 'string') reject(entry, () => reason)
          else if (name === COMMANDS) reject(entry, () => refusalOf(entry.what as Command, reason))
          else if (refusalKindOf(reason) !== 'room') reject(entry, () => new QueueFullError(name, reason))
          else {
            markFull(buffer, reason, nowMs)
            break
          }
        }
        buffer.entries.shift()
      }
      if (bytes <= BATCH_BYTES && items.length < MAX_FRAME_ITEMS) continue
      // The other queues come first in the next frame.
      this.#buffers.delete(name)
      this.#buffers.set(name, buffer)
      break
    }
    if (items.length === 0) {
      this.#dropEmptyBuffers()
      return undefined
    }
    const { producer, number, firstId } = head
    const frame = { producer, number, firstId, kinds: [...kinds.keys()], items }
    return (this.#inFlight = { frame, lines, entries })
  }

  #commandsFirst(): Iterable<[string, SendBuffer]> {
    if (!this.#buffers.has(COMMANDS)) return this.#buffers
    return [...this.#buffers].sort(([a], [b]) => Number(b === COMMANDS) - Number(a === COMMANDS))
  }

  /** The frame in flight is durable. Adds that have found no room wait again. */
  answered(notes: readonly ItemStatus[], nowMs: number): void {
    const { frame, entries } = this.#inFlight!
    this.#inFlight = undefined
    if (notes.length > 0) this.#answerByNotes(frame, entries, notes, nowMs)
    else
      for (let at = 0; at < entries.length; at++)
        this.#accept(entries[at]!, taskIdAt(frame.firstId, at), nowMs)
    this.#dropEmptyBuffers()
  }

  #accept(entry: Entry, id: TaskId, nowMs: number, status?: ItemStatus): void {
    const buffer = this.#buffers.get(bufferOf(entry))!
    buffer.movedAtMs = nowMs
    // The inbox may have refused the entries behind this frame.
    if ((buffer.full?.retryAtMs ?? 0) <= nowMs) buffer.full = undefined
    if (!entry.isOver) entry.resolve(id, status)
    entry.isOver = true
  }

  #answerByNotes(frame: Frame, entries: readonly Entry[], notes: readonly ItemStatus[], nowMs: number): void {
    const refused = refusedAdds(frame, notes)
    const byIndex = new Map(notes.map(status => [status[0], status]))
    const refusedKinds = new Set(notes.flatMap(([at, type]) => (type === 'full' ? kindOf(entries[at]!) : [])))
    const again = new Map<SendBuffer, { readonly reason: string; readonly entries: Entry[] }>()
    for (const [index, entry] of entries.entries()) {
      const buffer = this.#buffers.get(bufferOf(entry))!
      const reason = refused.get(index)
      if (reason === undefined) {
        this.#accept(entry, taskIdAt(frame.firstId, index), nowMs, byIndex.get(index))
        continue
      }
      const refusal = refusalKindOf(reason)
      if (refusal === 'malformed') reject(entry, () => new UsageError(reason))
      // The later adds of the queue may have other kinds, which the leader has not looked at.
      if (refusal === 'queues' || (refusal === 'kinds' && refusedKinds.has(kindOf(entry))))
        reject(entry, () => new QueueFullError(bufferOf(entry), reason))
      if (!again.has(buffer)) again.set(buffer, { reason, entries: [] })
      again.get(buffer)!.entries.push(entry)
    }
    for (const [buffer, { reason, entries: own }] of again) {
      if (refusalKindOf(reason) === 'room') markFull(buffer, reason, nowMs)
      requeue(buffer, own)
    }
  }

  /** The frame in flight has certainly not been applied, so its entries wait for the next frame. */
  putBack(): void {
    const { entries } = this.#inFlight!
    this.#inFlight = undefined
    for (const [name, buffer] of this.#buffers)
      requeue(
        buffer,
        entries.filter(entry => bufferOf(entry) === name),
      )
  }

  /** The frame in flight is given up. */
  failed(errorOf: (entry: Entry) => unknown): void {
    for (const entry of this.#inFlight?.entries ?? []) reject(entry, errorOf)
    this.#inFlight = undefined
    this.#dropEmptyBuffers()
  }

  /** Gives up everything. */
  clear(errorOf: (entry: Entry) => unknown): void {
    for (const { entries } of this.#buffers.values())
      while (entries.length > 0) reject(entries.shift()!, errorOf)
    this.failed(errorOf)
  }

  /** Rejects the entries that have waited for too long. Their errors name the `trouble`. */
  expire(nowMs: number, trouble?: string): void {
    const isLate = (entry: Entry): boolean => nowMs >= deadlineOf(entry, this.#buffers.get(bufferOf(entry))!)
    const errorOf = (entry: Entry): Error => {
      const name = bufferOf(entry)
      const { full } = this.#buffers.get(name)!
      if (full !== undefined && !entry.isSent) return new QueueFullError(name, full.reason)
      const what = name === COMMANDS ? 'the change of a queue' : `adding to the queue '${name}'`
      const error = new TimeoutError(what, entry.waitMs, entry.isSent ? 'unknown' : 'not-applied')
      if (trouble !== undefined) error.message += `; ${trouble}`
      return error
    }
    // The answer of a full queue comes soon, and is clearer than a timeout.
    for (const entry of this.#inFlight?.entries ?? []) {
      const askedAtMs = this.#buffers.get(bufferOf(entry))!.full?.retryAtMs ?? -Infinity
      if (isLate(entry) && nowMs >= askedAtMs + 20 * MAX_RETRY_MS) reject(entry, errorOf)
    }
    for (const [name, buffer] of this.#buffers) {
      if (nowMs < buffer.expiresAtMs) continue
      // The entries of one `addMany` have the same `waitMs`, and must end in order.
      const asking = this.#inFlight?.entries.filter(entry => !entry.isOver && bufferOf(entry) === name)
      const spared = new Set(asking?.map(({ waitMs }) => waitMs))
      buffer.expiresAtMs = Infinity
      for (let left = buffer.entries.length; left > 0; left--) {
        const entry = buffer.entries.shift()!
        const atMs = deadlineOf(entry, buffer)
        if (nowMs >= atMs && !spared.has(entry.waitMs)) reject(entry, errorOf)
        if (entry.isOver) continue
        buffer.entries.push(entry)
        buffer.expiresAtMs = Math.min(buffer.expiresAtMs, atMs, nowMs + shortestWaitOf(entry))
      }
    }
    if (this.#inFlight === undefined) this.#dropEmptyBuffers()
  }

  #dropEmptyBuffers(): void {
    for (const [name, { entries }] of this.#buffers) if (entries.length === 0) this.#buffers.delete(name)
  }
}

/** The error of a command that was not applied. */
export function refusalOf({ type }: Command, reason: string): Error {
  return new UsageError(`the ${type === 'send' ? 'event' : 'change'} was refused: ${reason}`)
}

function markFull(buffer: SendBuffer, reason: string, nowMs: number): void {
  const delayMs = Math.min(MAX_RETRY_MS, buffer.full === undefined ? FIRST_RETRY_MS : 2 * buffer.full.delayMs)
  buffer.full = { reason, sinceMs: buffer.full?.sinceMs ?? nowMs, delayMs, retryAtMs: nowMs + delayMs }
}

function requeue(buffer: SendBuffer, entries: Entry[]): void {
  buffer.entries.unshift(entries)
  for (const entry of entries) {
    entry.isSent = false
    buffer.expiresAtMs = Math.min(buffer.expiresAtMs, deadlineOf(entry, buffer))
  }
}

/** The wait for room begins with the first refusal, unless `waitMs` is over by then. */
function deadlineOf(
  { atMs, waitMs, roomMs = waitMs, isSent }: Entry,
  { movedAtMs, full }: SendBuffer,
): number {
  const fromMs = Math.max(atMs, movedAtMs)
  if (full === undefined || isSent) return fromMs + waitMs
  return Math.max(fromMs + roomMs, Math.min(full.sinceMs + roomMs, fromMs + waitMs))
}

function shortestWaitOf({ waitMs, roomMs = waitMs }: Entry): number {
  return Math.min(waitMs, roomMs)
}

function kindOf({ what }: Entry): TaskKind | undefined {
  return 'kind' in what ? what.kind : undefined
}

function bufferOf({ what }: Entry): string {
  return 'kind' in what ? what.kind.queue : COMMANDS
}

function reject(entry: Entry, errorOf: (entry: Entry) => unknown): void {
  if (!entry.isOver) entry.reject(errorOf(entry))
  entry.isOver = true
}

function itemOf({ what }: Entry, kinds: Map<TaskKind, number>): FrameItem {
  if (!('kind' in what)) return what
  const number = kinds.get(what.kind) ?? kinds.size
  if (number === kinds.size) kinds.set(what.kind, number)
  return what.placing === undefined ? number : [number, what.placing]
}

function bytesOf({ what, line }: Entry, kinds: ReadonlyMap<TaskKind, number>): number {
  const bytes = ITEM_BYTES + Buffer.byteLength(line)
  if (!('kind' in what)) return bytes + jsonBytes(what)
  if (!KIND_BYTES.has(what.kind)) KIND_BYTES.set(what.kind, jsonBytes(what.kind))
  return bytes + jsonBytes(what.placing) + (kinds.has(what.kind) ? 0 : KIND_BYTES.get(what.kind)!)
}
