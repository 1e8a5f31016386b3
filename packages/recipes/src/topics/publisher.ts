import { AbortedError, isTransient, outsideRequests, shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, sleep, type Deferred } from '@conclave/core'
import { untilAnswered } from '../until-answered.ts'
import type { OnGiveUp } from '../wait.ts'
import type { Lanes } from './lanes.ts'
import { LogWriter } from './log-writer.ts'
import { addParticipant } from './topic-activity.ts'
import { topicError } from './topic-error.ts'
import { MAX_MESSAGE_BYTES } from './topic-format.ts'
import type { TopicMeter } from './topic-meter.ts'
import { prefixWithin } from './topic-rules.ts'

const MAX_PENDING_BYTES = 4 << 20
/** A tiny message counts as this much, because its call holds far more memory than its text. */
const MIN_PENDING_COST = 128

interface PendingMessage {
  readonly json: string
  readonly bytes: number
  readonly done: Deferred<void>
  /** A message keeps its place in the queue while an async schema checks it. */
  state: 'checking' | 'queued' | 'sent'
}

/** Collects one client's messages for one topic into batches. */
export class Publisher {
  readonly #zk: ZooKeeper
  readonly #name: string
  readonly #lanes: Lanes
  readonly #meter: TopicMeter
  readonly #writer: LogWriter
  readonly #pending = new Set<PendingMessage>()
  #pendingBytes = 0
  #isFlushing = false
  #forgetParticipant: (() => void) | undefined

  constructor(zk: ZooKeeper, name: string, lanes: Lanes, meter: TopicMeter) {
    this.#zk = zk
    this.#name = name
    this.#lanes = lanes
    this.#meter = meter
    this.#writer = new LogWriter(zk, name)
  }

  async publish(json: string, check: () => unknown, onGiveUp: OnGiveUp): Promise<void> {
    const bytes = Buffer.byteLength(json)
    const cost = Math.max(bytes, MIN_PENDING_COST)
    if (bytes > MAX_MESSAGE_BYTES)
      throw topicError(
        this.#name,
        'tooLarge',
        `the message has ${bytes} bytes, and the limit is ${MAX_MESSAGE_BYTES}; publish an ID instead`,
      )
    if (this.#pendingBytes + cost > MAX_PENDING_BYTES)
      throw topicError(
        this.#name,
        'overloaded',
        'too many messages are pending; await earlier calls of publish',
      )
    const checked = check()
    const message: PendingMessage = { json, bytes, done: deferred(), state: 'checking' }
    this.#pending.add(message)
    if (this.#pendingBytes === 0)
      this.#forgetParticipant = addParticipant(this.#zk, {
        what: `a publisher of the topic '${this.#name}'`,
        idleStamp: () => Promise.resolve(undefined),
      })
    this.#pendingBytes += cost
    const queue = (): void => {
      message.state = 'queued'
      this.#wake()
    }
    const withdraw = (cause: unknown): void => {
      this.#pending.delete(message)
      message.done.reject(message.state === 'sent' ? new AbortedError({ outcome: 'unknown', cause }) : cause)
      // A message that is still being checked holds up the later messages.
      this.#wake()
    }
    onGiveUp(withdraw)
    if (checked instanceof Promise) checked.then(queue, withdraw)
    else queue()
    try {
      await message.done.promise
    } finally {
      this.#pendingBytes -= cost
      if (this.#pendingBytes === 0) this.#forgetParticipant?.()
    }
  }

  *#queued(): Generator<PendingMessage> {
    for (const message of this.#pending) {
      if (message.state === 'checking') return
      yield message
    }
  }

  #wake(): void {
    if (this.#isFlushing) return
    this.#isFlushing = true
    const flushed = outsideRequests(() => this.#flush())
    void flushed.then(shutdownOf(this.#zk).add('end', () => this.#awaitAtClose(flushed)))
  }

  /** Waits only while there is a server. The calls that are left then reject with the client's error. */
  async #awaitAtClose(flushed: Promise<void>): Promise<void> {
    if (this.#zk.state !== 'connected') return
    const disconnected = deferred()
    const off = this.#zk.on('state', () => disconnected.resolve())
    await shutdownOf(this.#zk).within(`the messages for '${this.#name}'`, () =>
      Promise.race([flushed, disconnected.promise]),
    )
    off()
    await this.#meter.flush()
  }

  async #flush(): Promise<void> {
    const { clock } = this.#zk.platform
    while (this.#queued().next().done !== true) {
      const pauseMs = this.#writer.dueAtMs - clock.nowMs()
      if (pauseMs > 0) await sleep(clock, pauseMs)
      await untilAnswered(this.#zk, () => this.#lanes.writes.run(() => this.#sendBatch())).catch(
        (error: unknown) => this.#settle([...this.#queued()], error),
      )
    }
    this.#isFlushing = false
  }

  async #sendBatch(): Promise<void> {
    // Wait for a connection first, so that a message that times out during an outage is never sent.
    if (this.#zk.state !== 'connected') await this.#zk.exists('/')
    await this.#writer.prepare()
    const batch = prefixWithin(this.#queued(), MAX_MESSAGE_BYTES, ({ bytes }) => bytes + 1)
    if (batch.length === 0) return
    for (const message of batch) message.state = 'sent'
    try {
      if (await this.#writer.append(Buffer.from(`[${batch.map(({ json }) => json).join()}]`))) {
        this.#meter.count('published', batch.length)
        this.#settle(batch)
      }
    } catch (error) {
      if (isTransient(error) && error.outcome === 'not-applied') throw error
      this.#settle(batch, error)
    } finally {
      for (const message of batch) if (this.#pending.has(message)) message.state = 'queued'
    }
    await this.#writer.trim()
  }

  #settle(messages: readonly PendingMessage[], error?: unknown): void {
    for (const message of messages) {
      this.#pending.delete(message)
      if (error === undefined) message.done.resolve()
      else message.done.reject(error)
    }
  }
}
