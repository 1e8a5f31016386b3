import { realClock, type Timer } from '@conclave/core'
import { MAX_EVENT_CHARS, queuedEventsId } from '../../base/tasks/task-event.ts'
import type { TaskContext } from '../../base/tasks/task.ts'
import type { AttemptSpec } from '../run-events.ts'
import type { ThreadMemory } from '../thread-memory.ts'
import type { LoggedTask, OwnedEvents, Printed, ThreadMessage } from '../thread-messages.ts'

/** An attempt that prints in a loop must not flood its node, so the node gets at most this many events per period. */
const MAX_EVENTS = 500
const PERIOD_MS = 50
/** What a message costs the node besides its text. */
const MESSAGE_SIZE = 1_024

/** The attempt that an event belongs to. */
interface Author {
  readonly id: number
  hasLog: boolean
  hasReportedProgress: boolean
  readonly spec: AttemptSpec
  readonly context: TaskContext
}

type NewEvent =
  | { readonly type: 'log' | 'stdout' | 'stderr'; readonly text: string }
  | { readonly type: 'progress'; readonly value: unknown }

/** Sends the output of a thread's tasks to the node at once, because the task may never return to the event loop. */
export class TaskOutput {
  readonly workerId: string
  readonly #memory: ThreadMemory
  readonly #send: (message: ThreadMessage) => void
  #periodEndsAtMs = 0
  #sent = 0
  /** The number of events that the node has not got, by their owner. */
  readonly #dropped = new Map<string, Omit<OwnedEvents, 'events'> & { readonly count: number }>()
  /** The last progress of a queued task must arrive, even if it has exceeded the limit. */
  readonly #lateProgress = new Map<Author, NewEvent>()
  #lateTimer: Timer | undefined

  constructor(workerId: string, memory: ThreadMemory, send: (message: ThreadMessage) => void) {
    this.workerId = workerId
    this.#memory = memory
    this.#send = send
  }

  log(author: Author, text: string): void {
    this.#post(this.#admit(author, { type: 'log', text: text.slice(0, MAX_EVENT_CHARS) }))
  }

  progress(author: Author, value: unknown): void {
    const json = jsonOf(value)
    if (json === undefined || json.length > MAX_EVENT_CHARS) return this.#drop(author)
    author.hasReportedProgress = true
    const event: NewEvent = { type: 'progress', value: JSON.parse(json) }
    this.#lateProgress.delete(author)
    const owned = this.#admit(author, event)
    if (owned !== undefined || author.context.taskId === undefined) return this.#post(owned)
    this.#lateProgress.set(author, event)
    this.#lateTimer ??= realClock.setTimer(PERIOD_MS, () => this.reportDropped(), { unref: true })
  }

  /** Lets the node print what the thread prints. What an attempt prints is also one of its events. */
  capture(stream: 'stdout' | 'stderr', current: () => Author | undefined): void {
    process[stream].write = (chunk: string | Uint8Array, ...rest: unknown[]) => {
      const encoding = typeof rest[0] === 'string' ? (rest[0] as BufferEncoding) : 'utf8'
      // A copy, because a message would contain the whole pool of a small buffer.
      const data =
        typeof chunk !== 'string'
          ? new Uint8Array(chunk)
          : encoding === 'utf8'
            ? chunk
            : new Uint8Array(Buffer.from(chunk, encoding))
      const whole = typeof data === 'string' ? data : Buffer.from(data.buffer).toString()
      const text = whole.replace(/\n$/, '').slice(0, MAX_EVENT_CHARS)
      const author = current()
      this.#post(author && this.#admit(author, { type: stream, text }), {
        stream,
        data,
        author: author && { ...nameOf(author), attempt: author.context.attempt },
      })
      const done = rest.at(-1)
      if (typeof done === 'function') process.nextTick(done as (error: null) => void, null)
      return true
    }
  }

  /** Tells the node how many events it has not got. */
  reportDropped(): void {
    if (this.#dropped.size === 0) return
    for (const { count, ...origin } of this.#dropped.values())
      this.#post({ ...origin, events: [{ type: 'dropped', count, workerId: this.workerId }] })
    this.#dropped.clear()
    for (const [author, event] of this.#lateProgress) this.#post(placed(author, event))
    this.#lateProgress.clear()
    this.#lateTimer?.cancel()
    this.#lateTimer = undefined
  }

  /** Returns `undefined` if the event exceeds the limit. */
  #admit(author: Author, event: NewEvent): OwnedEvents | undefined {
    const nowMs = realClock.nowMs()
    if (nowMs >= this.#periodEndsAtMs) {
      this.#periodEndsAtMs = nowMs + PERIOD_MS
      this.#sent = 0
      this.reportDropped()
    }
    if (++this.#sent > MAX_EVENTS) {
      this.#drop(author)
      return undefined
    }
    return placed(author, event)
  }

  #drop(author: Author): void {
    const origin = claim(author)
    const count = (this.#dropped.get(origin.ownerId)?.count ?? 0) + 1
    this.#dropped.set(origin.ownerId, { ...origin, count })
  }

  #post(owned: OwnedEvents | undefined, printed?: Printed): void {
    if (owned === undefined && printed === undefined) return
    // Events have a rate limit, so only printing needs back-pressure. The thread of an application must never wait.
    const size = printed === undefined ? 0 : MESSAGE_SIZE + printed.data.length
    if (size > 0) this.#memory.reserveOutput(size)
    this.#send({ type: 'output', size, printed, owned })
  }
}

function placed(author: Author, event: NewEvent): OwnedEvents {
  const { index, attempt, workerId } = author.context
  return { ...claim(author), events: [{ ...event, index, attempt, workerId, atMs: realClock.wallMs() }] }
}

/** Returns whom the next event belongs to, and marks that attempt. */
function claim(author: Author): Omit<OwnedEvents, 'events'> {
  const { id, spec, context } = author
  if (context.taskId === undefined) return { lane: spec.lane, ownerId: spec.ownerId }
  author.hasLog = true
  return { lane: spec.lane, ownerId: queuedEventsId(context.taskId), attemptId: id }
}

export function nameOf({ spec: { queue, task }, context: { jobId, index } }: Author): LoggedTask {
  return queue === undefined ? { jobId, task, index } : { queue, taskId: jobId, task }
}

function jsonOf(value: unknown): string | undefined {
  try {
    return JSON.stringify(value) ?? 'null'
  } catch {
    return undefined
  }
}
