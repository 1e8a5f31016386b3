// All `ConnectedQueue`s and `TaskHandle`s of a process share one `QueueConnection`. An add passes through the
// `TaskPreparer`, `AddOrder` and the `Outbox`. The `Producer` sends it in a frame over the
// `LeaderConnection`, or else to the inbox. The `OutcomeWatch` waits for results.

import { closedClusterError, outsideRequests, sheddable } from '@conclave/client'
import {
  deferred,
  Lifecycle,
  orAborted,
  sleep,
  TimeoutError,
  UsageError,
  uuid,
  type Clock,
  type Deferred,
} from '@conclave/core'
import { limited, orGivenUp, withSignal, type WaitOptions } from '@conclave/recipes'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { formatTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { within } from '../../base/znodes/within.ts'
import { NoQueueLeaderError, StoreUnavailableError } from '../model/errors.ts'
import {
  ANSWERED_ONCE,
  READING_REQUESTS,
  type QueueLeaderMessage,
  type ProducerMessage,
  type Request,
} from '../model/messages.ts'
import {
  isUnfinished,
  type Unfinished,
  type Changes,
  type FeedPosition,
  type FeedTopic,
} from '../model/questions.ts'
import { AddOrder, type Turn } from './add-order.ts'
import { DirectRoute } from './direct-route.ts'
import { LeaderConnection, type QueueSource, type RoutedSource } from './leader-connection.ts'
import { LargeInputs } from './large-inputs.ts'
import { OpenAdds } from './open-adds.ts'
import type { Entry } from './outbox.ts'
import { lostTaskError, OutcomeWatch } from './outcome-watch.ts'
import { Producer } from './producer.ts'
import type { LeaderOnDemand, QueueRoute } from './queue-route.ts'
import { StallWatch } from './stall-watch.ts'
import { waitOptionsError } from '../../base/tasks/strict-options.ts'

/** How long an add waits for room or for the servers. */
export const DEFAULT_WAIT_MS = 30_000
/** How long a request waits for a leader, unless its caller says otherwise. A takeover takes less. */
const REQUEST_TIMEOUT_MS = 15_000
/** Longer than the leader waits for a worker. */
const AWAIT_WORKERS_MS = 5_000
/** How long `close` waits for the adds that are on their way. */
const CLOSE_MS = 5_000
/** An owner has about 50 bytes. */
const OWNERS_PER_REQUEST = 2_000

/** These requests watch for work of nodes, so they are no reason to lead. */
const WATCHING: readonly Request['type'][] = ['stalledWaits', 'changes', 'awaitWorkers', 'unusedOwners']
/** The task may have ended long ago. But a program that has just added it may be starting its worker. */
const RESULT_PATIENCE_MS = 2_000

interface OpenRequest {
  readonly request: Request
  readonly answer: Deferred<unknown>
  /** See `ANSWERED_ONCE`. */
  readonly token: string | undefined
  /** How often the request was sent. Each new link sends it again. */
  sends: number
  readonly watch: AnswerWatch
}

/** `isLost` is set if a leader has run a repeated request again. The first request may already have done the work. */
export interface AnswerWatch {
  isLost?: boolean
}

/** A loop over an endless stream. */
export interface StreamReader {
  readonly signal: AbortSignal | undefined
  /** The number of the latest HTTP request when the loop started. No later request can have started it. */
  readonly latestRequest: number
}

/** One process's connection to all queues of a cluster. It connects at its first use. */
export class QueueConnection {
  readonly source: RoutedSource
  /** How long an add or a command waits for an answer by default. */
  readonly waitMs: number
  readonly clock: Clock
  readonly openAdds: OpenAdds = new OpenAdds()
  /** The endless streams that somebody reads. */
  readonly streams: Map<AbortController, StreamReader> = new Map()
  spareLeader: LeaderOnDemand | undefined
  readonly #lifecycle = new Lifecycle('the connection to the cluster')
  readonly #closing = new AbortController()
  readonly #producer: Producer
  readonly largeInputs: LargeInputs
  readonly #order: AddOrder
  readonly #stalls: StallWatch
  readonly #outcomes = new OutcomeWatch(message => this.#send(message))
  readonly #requests = new Map<number, OpenRequest>()
  #leader: LeaderConnection | undefined
  #starting: Promise<LeaderConnection> | undefined
  #isWakingLeader = false
  #lastRequest = 0

  constructor(given: QueueSource, route: QueueRoute = new DirectRoute(given)) {
    const source = (this.source = { ...given, route })
    this.waitMs = route.outageMs ?? DEFAULT_WAIT_MS
    this.clock = source.platform.clock
    this.#producer = new Producer(source, () => this.#start(), this.#outcomes)
    const { signal } = this.#closing
    this.largeInputs = new LargeInputs(source, this.#producer, signal, owners => this.unusedOwners(owners))
    this.#producer.uploads = this.largeInputs
    this.#order = new AddOrder(this.#producer, this.largeInputs, signal)
    this.#stalls = new StallWatch(this, this.#outcomes)
  }

  /** Throws `ClosedError`. */
  push(entry: Entry): void {
    this.assertOpen()
    this.#order.push(entry)
  }

  /** Runs an add or a command, unless it is shed. Both also wait while a hub takes no writes. */
  sheddable<Result>(
    what: string,
    signal: AbortSignal | undefined,
    send: (signal: AbortSignal | undefined) => Promise<Result>,
  ): Promise<Result> {
    return sheddable(this.source.zk, { what, signal, obstacle: () => this.source.route.trouble }, send)
  }

  /** For an add that may have to wait before it can push. Throws `ClosedError`. */
  takeTurn(queue: string): Turn {
    this.assertOpen()
    return this.#order.takeTurn(queue)
  }

  /** Resolves to a task's encoded result. Without `isLimited`, it rejects if no node can run the task. */
  result(id: TaskId, options: WaitOptions | undefined, isLimited = true): Promise<string> {
    this.assertOpen()
    this.#checkScope('watch')
    if (this.#starting === undefined) this.#start().catch(() => {})
    this.#stalls.start()
    if (this.spareLeader !== undefined && this.#leader?.isOpen !== true) void this.#wakeLeader(id)
    if (options === undefined) return this.#outcomes.wait(id).promise
    return limited(this.clock, `the result of task ${formatTaskId(id)}`, options, signal => {
      const waiter = this.#outcomes.wait(id)
      waiter.isLimited = isLimited
      return orAborted(waiter.promise, signal).finally(() => this.#outcomes.abandon(waiter))
    })
  }

  /** Asks the leader, and asks again if another leader takes over. Throws `NoQueueLeaderError`. */
  ask<Answer>(request: Request, options: WaitOptions = {}, watch: AnswerWatch = {}): Promise<Answer> {
    const error = waitOptionsError('this method of a queue or a task', options)
    if (error !== undefined) return Promise.reject(error)
    if (WATCHING.includes(request.type)) return this.#ask(request, options, watch)
    return sheddable(this.source.zk, { what: 'the request to the queues', signal: options?.signal }, signal =>
      this.#ask(request, withSignal(options, signal), watch),
    )
  }

  async #ask<Answer>(request: Request, options: WaitOptions, watch: AnswerWatch): Promise<Answer> {
    this.assertOpen()
    this.#checkScope(request)
    using _ = WATCHING.includes(request.type)
      ? undefined
      : this.spareLeader?.need(this.#leader?.isOpen === true)
    const { timeoutMs = this.source.route.outageMs ?? REQUEST_TIMEOUT_MS } = options
    const number = ++this.#lastRequest
    const token = ANSWERED_ONCE.has(request.type) ? uuid(this.source.platform.random) : undefined
    const open: OpenRequest = { request, answer: deferred(), token, sends: 0, watch }
    try {
      return await limited(
        this.clock,
        'the request to the queues',
        { ...options, timeoutMs },
        async signal => {
          await orAborted(this.#start(), signal)
          this.#requests.set(number, open)
          this.#sendRequest(number, open)
          return (await orGivenUp(open.answer.promise, signal, () => mayHaveActed(open))) as Answer
        },
      )
    } catch (error) {
      if (!(error instanceof TimeoutError)) throw error
      const trouble = this.source.route.trouble
      if (trouble !== undefined) error.message += `; ${trouble}`
      if (open.sends > 0) throw error
      throw new NoQueueLeaderError(timeoutMs, await this.whyUnserved())
    } finally {
      this.#requests.delete(number)
    }
  }

  /** Like `ask`, but repeats an unfinished aggregate. */
  async askCurrent<Answer>(request: Request, options?: WaitOptions, watch?: AnswerWatch): Promise<Answer> {
    const answer = await this.ask<Answer | Unfinished>(request, options, watch)
    return isUnfinished(answer) ? this.askCurrent(request, options, watch) : answer
  }

  /** Returns why this process has no link for queues although a node leads. */
  whyUnserved(): Promise<string | undefined> {
    return this.source.route.whyUnserved(this.#leader)
  }

  /** Throws the error again. A timeout gets the reason of `whyUnserved`. */
  readonly explain = async (error: unknown): Promise<never> => {
    const reason = error instanceof TimeoutError ? await this.whyUnserved() : undefined
    if (reason !== undefined) (error as Error).message += `; ${reason}`
    throw error
  }

  /** Waits a limited time until the workers have applied the changes of this process. */
  async awaitWorkers(signal: AbortSignal | undefined): Promise<void> {
    const limits = { signal, timeoutMs: AWAIT_WORKERS_MS }
    const applied =
      this.#leader?.isOpen === true
        ? this.ask({ type: 'awaitWorkers' }, limits)
        : within(this.clock, 'the change', limits, own => this.#producer.untilRead(own))
    // The change is durable, so its caller must not get an error.
    await applied.catch(() => {})
  }

  /** Returns the owners whose large values the nodes may remove. Throws `NoQueueLeaderError`. */
  async unusedOwners(all: readonly string[]): Promise<readonly string[]> {
    const unused: string[] = []
    for (let at = 0; at < all.length; at += OWNERS_PER_REQUEST) {
      const owners = all.slice(at, at + OWNERS_PER_REQUEST)
      unused.push(...(await this.ask<string[]>({ type: 'unusedOwners', owners })))
    }
    return unused
  }

  /** Whether any process has used a queue of this cluster. Asking that creates nothing. */
  async hasQueues(): Promise<boolean> {
    this.assertOpen()
    return this.#leader !== undefined || this.source.route.hasQueues()
  }

  /** Throws `ClosedError`. */
  assertOpen(): void {
    this.#closing.signal.throwIfAborted()
    this.#lifecycle.assertOpen()
  }

  /** Waits for the changes of a topic that follow `from`. */
  askChanges(topic: FeedTopic, from: FeedPosition | undefined, signal: AbortSignal): Promise<Changes> {
    return this.askCurrent({ type: 'changes', ...topic, from }, { signal, timeoutMs: Infinity })
  }

  /** Ends the loops over `events` and `failures`. Everything else keeps working, and so do later streams. */
  endStreams(isSpared?: (reader: StreamReader) => boolean): void {
    for (const [stream, reader] of this.streams) if (isSpared?.(reader) !== true) stream.abort()
  }

  /** Lets the adds that are on their way arrive, and ends all waits. With a `failure`, they all end with it at once. */
  close(failure?: Error): Promise<void> {
    return this.#lifecycle.close(async () => {
      const idle = this.#order.idle().then(() => this.#producer.idle())
      if (failure === undefined)
        await within(this.clock, 'the last adds', { timeoutMs: CLOSE_MS }, () => idle).catch(() => {})
      const error = failure ?? closedClusterError()
      this.#closing.abort(error)
      this.#producer.close(failure)
      this.#stalls.close()
      this.#outcomes.failAll(() => error)
      const unsure = failure ?? closedClusterError('unknown')
      for (const open of this.#requests.values()) open.answer.reject(mayHaveActed(open) ? unsure : error)
      await Promise.all([this.#leader?.close(), this.spareLeader?.close()])
    })
  }

  /** Any request brings the spare leader, which then tells all known outcomes. */
  async #wakeLeader(id: TaskId): Promise<void> {
    if (this.#isWakingLeader) return
    this.#isWakingLeader = true
    await sleep(this.clock, RESULT_PATIENCE_MS, this.#closing.signal)
      .then(
        () => this.#outcomes.size > 0 && this.#leader?.isOpen !== true && this.ask({ type: 'inspect', id }),
      )
      .catch(() => {})
    this.#isWakingLeader = false
  }

  #checkScope(act: Request | 'watch'): void {
    const refusal = this.source.route.refusalOf(act)
    if (refusal !== undefined) throw refusal
  }

  #start(): Promise<LeaderConnection> {
    this.#starting ??= untilAnswered(
      this.source.zk,
      () => outsideRequests(() => this.#connect()),
      this.#closing.signal,
    ).catch((error: unknown) => {
      this.#starting = undefined
      this.#outcomes.failAll(() => error)
      throw error
    })
    return this.#starting
  }

  async #connect(): Promise<LeaderConnection> {
    await this.source.route.prepare(this.#closing.signal)
    this.#closing.signal.throwIfAborted()
    if (this.#leader !== undefined) return this.#leader
    const leader = new LeaderConnection(this.source, {
      onOpen: () => {
        this.#outcomes.onLinked()
        for (const [number, open] of this.#requests) this.#sendRequest(number, open)
      },
      onMessage: (message, lines) => this.#onMessage(message, lines),
      onClose: () => this.#producer.onUnlinked(),
      onLost: isGone => this.#onLost(isGone),
    })
    this.#leader = leader
    try {
      await leader.start()
    } catch (error) {
      this.#leader = undefined
      await leader.close()
      throw error
    }
    return leader
  }

  /** Only the next use recreates the znodes. An idle process must not bring back a removed cluster. */
  #onLost(isGone: boolean): void {
    this.#producer.onLost()
    // The next leader knows which tasks a restore has brought back.
    if (!isGone) return
    this.#starting = undefined
    this.#outcomes.failAll(id => lostTaskError(formatTaskId(id)))
    for (const [number, { request, answer }] of this.#requests) {
      if (!('id' in request) || request.id === undefined) continue
      answer.reject(lostTaskError(formatTaskId(request.id)))
      this.#requests.delete(number)
    }
    if ([...this.#requests.values()].some(({ request }) => request.type !== 'changes'))
      this.#start().catch(() => {})
  }

  #onMessage(message: QueueLeaderMessage, lines: readonly string[]): void {
    switch (message.type) {
      case 'added':
      case 'forgotten':
        return this.#producer.onAnswer(message)
      case 'outcomes':
        return this.#outcomes.onOutcomes(message, lines)
      case 'answer': {
        const open = this.#requests.get(message.number)
        if (open?.token !== undefined && open.sends > 1 && message.isKept !== true) open.watch.isLost = true
        return open?.answer.resolve(JSON.parse(lines[0]!))
      }
      case 'unavailable': {
        const error = new StoreUnavailableError(message.reason)
        if (message.number !== undefined) this.#requests.get(message.number)?.answer.reject(error)
        return this.#outcomes.fail(message.ids ?? [], error)
      }
      case 'refused':
        return this.#requests.get(message.number)?.answer.reject(new UsageError(message.reason))
      case 'deposed':
    }
  }

  #sendRequest(number: number, open: OpenRequest): void {
    if (this.#leader!.isOpen) open.sends++
    this.#send({
      type: 'request',
      number,
      request: open.request,
      token: open.token,
      afterInbox: this.#producer.afterInbox,
    })
  }

  #send(message: ProducerMessage): void {
    this.#leader?.send(message)
  }
}

function mayHaveActed({ request, sends }: OpenRequest): boolean {
  return sends > 0 && !READING_REQUESTS.has(request.type)
}
