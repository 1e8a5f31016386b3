import { isTransient, outsideRequests, shutdownOf, type ZooKeeper } from '@conclave/client'
import {
  Backoff,
  ClosedError,
  codeOf,
  deferred,
  messageOf,
  onNextTurn,
  sleep,
  uuid,
  warnAloud,
} from '@conclave/core'
import { untilAnswered } from '../until-answered.ts'
import type { Lanes } from './lanes.ts'
import { LogReader, type Gap } from './log-reader.ts'
import type { MissedMessages, SubscribeOptions, Subscription } from './subscription.ts'
import { topicError } from './topic-error.ts'
import type { TopicMeter } from './topic-meter.ts'
import { pollIntervalMs } from './topic-rules.ts'

const WARNING_INTERVAL_MS = 10_000
/** A batch can have thousands of messages. Their handlers yield to the event loop this often, so that heartbeats continue. */
const MAX_BUSY_MS = 20

interface SubscriberOptions extends SubscribeOptions {
  readonly lanes: Lanes
  readonly meter: TopicMeter
  /** Throws for an invalid message. Only an async schema returns a promise. */
  readonly parse: (json: unknown) => unknown
  readonly onMessage: (message: unknown) => unknown
}

/** Runs the callbacks of one subscription, one at a time. */
export class Subscriber implements Subscription {
  readonly #zk: ZooKeeper
  readonly #name: string
  readonly #options: SubscriberOptions
  readonly #reader: LogReader
  readonly #closing = new AbortController()
  #changed = deferred()
  #isLive = true
  #isClosed = false
  /** A gap stays here until the reader has skipped it. */
  #gap: { readonly reason: Gap; hasFailed?: true } | undefined
  #listing: { readonly id: string; readonly scope: string } | undefined
  readonly #warnedAtMs = new Map<string, number>()
  #yieldedAtMs = 0

  constructor(zk: ZooKeeper, name: string, options: SubscriberOptions) {
    this.#zk = zk
    this.#name = name
    this.#options = options
    this.#reader = new LogReader(zk, name, options.lanes, () => this.#changed.resolve())
  }

  get isLive(): boolean {
    return this.#isLive && !this.#isClosed
  }

  async start(signal: AbortSignal): Promise<void> {
    const close = (): void => void this.close()
    let isStarted = false
    const off = this.#zk.on('state', ({ state }) => {
      if (state === 'closed') return close()
      this.#reader.onConnectionChange()
      if (isStarted) this.#setLive(false)
      this.#changed.resolve()
    })
    this.#options.signal?.addEventListener('abort', close)
    this.#closing.signal.addEventListener('abort', () => {
      off()
      this.#options.signal?.removeEventListener('abort', close)
    })
    try {
      signal.throwIfAborted()
      await untilAnswered(this.#zk, () => this.#reader.skipToEnd().then(() => this.#enlist()), signal)
    } catch (error) {
      close()
      throw error
    }
    isStarted = true
    void outsideRequests(() => this.#follow())
  }

  close(): Promise<void> {
    if (!this.#isClosed && this.#listing !== undefined) this.#options.meter.leave(this.#listing.id)
    this.#isClosed = true
    this.#closing.abort()
    this.#changed.resolve()
    return Promise.resolve()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #follow(): Promise<void> {
    const { clock, random } = this.#zk.platform
    const backoff = new Backoff(random)
    while (!this.#isClosed) {
      const startMs = (this.#yieldedAtMs = clock.nowMs())
      this.#changed = deferred()
      try {
        await this.#catchUp()
        backoff.reset()
        await this.#changed.promise
        const restMs =
          startMs + pollIntervalMs(this.#options.meter.subscribers, this.#reader.roundTripMs) - clock.nowMs()
        if (restMs >= 1) await sleep(clock, restMs, this.#closing.signal)
      } catch (error) {
        if (this.#isClosed || codeOf(error) === 'CLIENT_CLOSED') break
        this.#setLive(false)
        if (!isTransient(error)) await this.#onRefusal(error)
        await sleep(clock, backoff.nextDelayMs(), this.#closing.signal).catch(() => {})
      }
    }
    this.#reader.close()
  }

  async #catchUp(): Promise<void> {
    for (;;) {
      const reason = this.#gap?.reason ?? (await this.#reader.poll(batch => this.#deliver(batch)))
      if (reason === undefined || this.#isClosed) break
      this.#gap ??= { reason }
      this.#setLive(false)
      // Skip first, so that `onMissed` runs after each message that it stands for.
      await this.#reader.skipToEnd()
      this.#gap = undefined
      await this.#miss({ reason })
    }
    this.#setLive(this.#reader.isVerified)
    await this.#enlist()
  }

  /** The topic may stay unreadable for long, so report a gap at once. A second report follows when the topic is back. */
  async #onRefusal(error: unknown): Promise<void> {
    this.#warn('a topic cannot be read; retrying', error)
    if (this.#gap?.hasFailed === true) return
    this.#gap = { reason: this.#gap?.reason ?? 'reset', hasFailed: true }
    await this.#miss({ reason: this.#gap.reason })
  }

  async #enlist(): Promise<void> {
    const scope = `${this.#zk.sessionId} ${this.#reader.epoch}`
    if (this.#isClosed || this.#listing?.scope === scope) return
    this.#listing = { id: uuid(this.#zk.platform.random), scope }
    await this.#options.meter.enter(this.#listing.id)
  }

  async #deliver(batch: unknown): Promise<void> {
    if (!Array.isArray(batch))
      return this.#reject(topicError(this.#name, 'invalid', 'a stored batch is damaged'))
    const [{ clock }, { parse, onMessage, meter }] = [this.#zk.platform, this.#options]
    for (const json of batch) {
      if (clock.nowMs() - this.#yieldedAtMs > MAX_BUSY_MS) {
        await new Promise<void>(resolve => onNextTurn(resolve))
        this.#yieldedAtMs = clock.nowMs()
      }
      try {
        const parsed = parse(json)
        const message: unknown = parsed instanceof Promise ? await parsed : parsed
        if (this.#isClosed) break
        const result = onMessage(message)
        if (typeof result === 'object') await Promise.resolve(result)
        meter.count('delivered')
      } catch (error) {
        await this.#reject(error)
      }
    }
    if (this.#isClosed) throw new ClosedError('the subscription')
  }

  #reject(error: unknown): Promise<void> {
    this.#warn("a topic's message was not handled", error)
    return this.#miss({ reason: 'invalid', error })
  }

  #miss(missed: MissedMessages): Promise<void> {
    this.#options.meter.count('missed')
    return this.#call('onMissed', () => this.#options.onMissed(missed))
  }

  #setLive(isLive: boolean): void {
    if (this.#isLive === isLive) return
    this.#isLive = isLive
    void this.#call('onLive', () => this.#options.onLive?.(isLive))
  }

  async #call(name: string, callback: () => unknown): Promise<void> {
    try {
      if (!this.#isClosed) await callback()
    } catch (error) {
      this.#warn(`the ${name} callback of a topic has failed`, error)
    }
  }

  #warn(message: string, error: unknown): void {
    const { clock, logger } = shutdownOf(this.#zk).settings
    if (clock.nowMs() - (this.#warnedAtMs.get(message) ?? -Infinity) < WARNING_INTERVAL_MS) return
    this.#warnedAtMs.set(message, clock.nowMs())
    warnAloud(logger, message, { topic: this.#name, reason: messageOf(error) })
  }
}
