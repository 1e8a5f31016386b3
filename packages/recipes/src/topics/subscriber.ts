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
import { LagWatch } from './lag-watch.ts'
import type { Lanes } from './lanes.ts'
import { LogReader, type Gap } from './log-reader.ts'
import type { MissedMessages, SubscribeOptions, Subscription } from './subscription.ts'
import { addParticipant } from './topic-activity.ts'
import { topicError } from './topic-error.ts'
import type { LagReport } from './topic-format.ts'
import type { TopicMeter } from './topic-meter.ts'
import { pollIntervalMs } from './topic-rules.ts'

const WARNING_INTERVAL_MS = 10_000
/** Without a limit, lag still causes a warning after this time. */
export const DEFAULT_MAX_LAG_MS = 5_000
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
  readonly #lag: LagWatch
  readonly #closing = new AbortController()
  #changed = deferred()
  #isLive = true
  /** `false` from a disconnection or gap until the end of the next complete poll. */
  #isFollowing = true
  #isLagging = false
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
    this.#reader = new LogReader(zk, name, options.lanes, ({ type }) => {
      if (type !== 'sessionLost') this.#lag.onNotified()
      this.#changed.resolve()
    })
    this.#lag = new LagWatch(zk.platform.clock, {
      limitMs: Number.isFinite(options.maxLagMs) ? options.maxLagMs! : DEFAULT_MAX_LAG_MS,
      reportDelayMs: () => options.meter.reportDelayMs,
      onChange: report => this.#onLag(report),
      publish: report => this.#reportLag(report),
    })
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
      if (isStarted) this.#setFollowing(false)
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
    const what = `a subscriber of the topic '${this.#name}'`
    const forget = addParticipant(this.#zk, { what, idleStamp: () => this.#idleStamp() })
    void outsideRequests(() => this.#follow()).then(forget)
  }

  close(): Promise<void> {
    if (!this.#isClosed && this.#listing !== undefined) this.#options.meter.leave(this.#listing.id)
    this.#isClosed = true
    this.#closing.abort()
    this.#lag.close()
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
        this.#setFollowing(false)
        this.#lag.onInterrupted()
        if (!isTransient(error)) await this.#onRefusal(error)
        await sleep(clock, backoff.nextDelayMs(), this.#closing.signal).catch(() => {})
      }
    }
    this.#reader.close()
  }

  async #catchUp(): Promise<void> {
    for (;;) {
      const reason = this.#gap?.reason ?? (await this.#poll())
      if (reason === undefined || this.#isClosed) break
      this.#gap ??= { reason }
      this.#setFollowing(false)
      // Skip first, so that `onMissed` runs after each message that it stands for.
      await this.#reader.skipToEnd()
      this.#gap = undefined
      await this.#miss({ reason })
    }
    this.#setFollowing(this.#reader.isVerified)
    await this.#enlist()
  }

  /** Nobody should wait for an unreadable topic, or for a handler that has outlived its subscription. */
  async #idleStamp(): Promise<string | undefined> {
    if (this.#isClosed || this.#gap?.hasFailed === true) return ''
    const end = this.#isFollowing ? await this.#reader.reachedEnd() : undefined
    return this.#isFollowing ? end : undefined
  }

  async #poll(): Promise<Gap | undefined> {
    this.#lag.onPoll()
    const gap = await this.#reader.poll((batch, ageMs) => {
      this.#lag.onBatch(ageMs)
      return this.#deliver(batch)
    })
    this.#lag.onPolled()
    return gap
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
        this.#lag.onCall()
        const parsed = parse(json)
        const message: unknown = parsed instanceof Promise ? await parsed : parsed
        if (this.#isClosed) break
        const result = onMessage(message)
        if (typeof result === 'object') await Promise.resolve(result)
        meter.count('delivered')
      } catch (error) {
        await this.#reject(error)
      }
      this.#lag.onReturn()
    }
    if (this.#isClosed) throw new ClosedError('the subscription')
  }

  #reject(error: unknown): Promise<void> {
    this.#warn("a topic's message was not handled", error)
    return this.#miss({ reason: 'invalid', error })
  }

  async #miss(missed: MissedMessages): Promise<void> {
    this.#options.meter.count('missed')
    this.#lag.onCall()
    await this.#call('onMissed', () => this.#options.onMissed(missed))
    this.#lag.onReturn()
  }

  /** A stuck subscriber must list itself here, because it may have lost its znode with its session or its topic. */
  async #reportLag(report: LagReport | undefined): Promise<void> {
    await this.#enlist().catch(() => {})
    await this.#options.meter.reportLag(this.#listing!.id, report)
  }

  #onLag(report: LagReport | undefined): void {
    this.#isLagging = report !== undefined && Number.isFinite(this.#options.maxLagMs)
    this.#setFollowing(this.#isFollowing)
    if (report === undefined) return
    const reason = `a message has waited for ${report.lagMs} ms`
    if (report.isStuck) this.#warn("a topic's handler is stuck, and holds up the later messages", reason)
    else this.#warn("a topic's subscriber lags behind", reason)
  }

  #setFollowing(isFollowing: boolean): void {
    this.#isFollowing = isFollowing
    const isLive = isFollowing && !this.#isLagging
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
