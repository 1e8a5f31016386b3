import { inspect } from 'node:util'
import { checkDuration, NoAuthError, sheddable, type ZooKeeper } from '@conclave/client'
import { checkOptions, codeOf, UsageError, type OptionNames } from '@conclave/core'
import type { StandardSchemaV1 } from '../config/standard-schema.ts'
import { limitedByListener, signalOf, WAIT_OPTIONS, type OnGiveUp, type WaitOptions } from '../wait.ts'
import { Lanes } from './lanes.ts'
import { encodeMessage, parseMessage } from './messages.ts'
import { Publisher } from './publisher.ts'
import { DEFAULT_MAX_LAG_MS, Subscriber } from './subscriber.ts'
import type { SubscribeOptions, Subscription } from './subscription.ts'
import { checkTopicName } from './topic-format.ts'
import { TopicMeter } from './topic-meter.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const SUBSCRIBE_OPTIONS: OptionNames<SubscribeOptions> = {
  ...WAIT_OPTIONS,
  onMissed: true,
  onLive: true,
  maxLagMs: true,
}

/** The options of a topic. */
export interface TopicOptions<Message = unknown, Input = Message> {
  /** Publishers and subscribers validate each message's JSON with it. Default: any JSON is valid. */
  readonly schema?: StandardSchemaV1<Input, Message> | undefined
}

/** All `Topic` objects of one client and name share these parts, so their messages keep the order of the calls. */
interface Channel {
  readonly lanes: Lanes
  readonly meter: TopicMeter
  readonly publisher: Publisher
}

/** By the `platform` of the client, which each client has for itself. */
const clients = new WeakMap<object, { readonly lanes: Lanes; readonly channels: Map<string, Channel> }>()

/**
 * Broadcasts JSON messages. Each subscriber gets every message once and in the same order, or learns that it has missed some.
 *
 * @example
 * const cache = new Map<string, number>()
 * const changes = new Topic<{ id: string }>(zk, 'products')
 * await changes.subscribe(({ id }) => cache.delete(id), { onMissed: () => cache.clear() })
 * await changes.publish({ id: 'tea' })
 */
export class Topic<Message = unknown, Input = Message> {
  /** The topic's znodes lie below `/topics/NAME`. */
  readonly name: string
  readonly #zk: ZooKeeper
  readonly #schema: StandardSchemaV1 | undefined

  /** Sends no request. Throws `UsageError`. */
  constructor(zk: ZooKeeper, name: string, options: TopicOptions<Message, Input> = {}) {
    checkTopicName(name)
    checkOptions('topic', options, { schema: true })
    if (options.schema !== undefined && typeof options.schema?.['~standard']?.validate !== 'function')
      throw new UsageError(`the schema of topic '${name}' must be a Standard Schema, such as one of zod`)
    this.name = name
    this.#zk = zk
    this.#schema = options.schema
  }

  /**
   * Resolves when the message is durable. Concurrent calls share a write. Throws `ConclaveError`, and `TimeoutError` after
   * `timeoutMs`, by default 30,000. If an error's `outcome` is `unknown`, the message may still be delivered.
   */
  async publish(message: Input, options: WaitOptions = {}): Promise<void> {
    checkOptions('publish', options, WAIT_OPTIONS)
    const json = encodeMessage(this.name, message)
    const check = (): unknown => this.#schema && this.#parse(JSON.parse(json))
    await this.#call('publishing', options, ({ publisher }, onGiveUp) =>
      publisher.publish(json, check, onGiveUp),
    )
  }

  /**
   * After this resolves, each later message reaches `handler`, or `onMissed` runs after it. So subscribe first, and then load
   * your state. Handlers run one at a time, and also get this process's own messages. Throws `ConclaveError` and `TimeoutError`.
   */
  async subscribe(handler: (message: Message) => unknown, options: SubscribeOptions): Promise<Subscription> {
    if (typeof handler !== 'function')
      throw new UsageError('the first argument of subscribe must be a function')
    if (typeof options?.onMissed !== 'function')
      throw new UsageError(
        'subscribe needs the option onMissed, a function that runs after messages were missed',
      )
    checkOptions('subscribe', options, SUBSCRIBE_OPTIONS)
    const { maxLagMs = DEFAULT_MAX_LAG_MS } = options
    if (!(typeof maxLagMs === 'number' && maxLagMs > 0))
      throw new UsageError(`maxLagMs must be a number of milliseconds above 0, it is ${inspect(maxLagMs)}`)
    return this.#call('subscribing', options, async ({ lanes, meter }, onGiveUp) => {
      const subscriber = new Subscriber(this.#zk, this.name, {
        signal: options.signal,
        maxLagMs,
        lanes,
        meter,
        parse: json => this.#parse(json),
        onMessage: message => handler(message as Message),
        onMissed: missed => options.onMissed(missed),
        onLive: isLive => options.onLive?.(isLive),
      })
      await subscriber.start(signalOf(onGiveUp))
      return subscriber
    })
  }

  #parse(json: unknown): unknown {
    return this.#schema === undefined ? json : parseMessage(this.name, this.#schema, json)
  }

  async #call<Result>(
    action: string,
    { signal, timeoutMs = DEFAULT_TIMEOUT_MS }: WaitOptions,
    run: (channel: Channel, onGiveUp: OnGiveUp) => Promise<Result>,
  ): Promise<Result> {
    const [zk, name] = [this.#zk, this.name]
    checkDuration('timeoutMs', timeoutMs)
    const what = `${action} to topic '${name}'`
    try {
      return await sheddable(zk, { what, signal }, own =>
        limitedByListener(zk.platform.clock, what, { signal: own, timeoutMs }, onGiveUp =>
          run(channelOf(zk, name), onGiveUp),
        ),
      )
    } catch (error) {
      // Forget the name, so that a program with a topic per entity does not leak memory.
      if (codeOf(error) === 'TOO_MANY_TOPICS') clients.get(zk.platform)!.channels.delete(name)
      if (codeOf(error) !== 'NO_AUTH') throw error
      const message = `topic '${name}': this client may not use or create it; on a hub, use a secret with the scope 'work'`
      throw Object.assign(new NoAuthError({ cause: error }), { message })
    }
  }
}

function channelOf(zk: ZooKeeper, name: string): Channel {
  if (!clients.has(zk.platform)) clients.set(zk.platform, { lanes: new Lanes(), channels: new Map() })
  const { lanes, channels } = clients.get(zk.platform)!
  if (!channels.has(name)) {
    const meter = new TopicMeter(zk, name)
    channels.set(name, { lanes, meter, publisher: new Publisher(zk, name, lanes, meter) })
  }
  return channels.get(name)!
}
