// All `ConnectedQueue`s and `TaskHandle`s of a process share one `QueueConnection`. An add passes through the
// `TaskPreparer`, `AddOrder` and the `Outbox`. The `Producer` sends it in a frame over the
// `LeaderConnection`, or else to the inbox. The `OutcomeWatch` waits for results.

import {
  AsyncQueue,
  ClosedError,
  deferred,
  Lifecycle,
  orAborted,
  TimeoutError,
  UsageError,
  type Deferred,
} from '@conclave/core'
import { limited, orGivenUp, type WaitOptions } from '@conclave/recipes'
import { untilAnswered } from '../../znodes/until-answered.ts'
import type { TaskError } from '../../tasks/task-error.ts'
import { formatTaskId, type TaskId } from '../../tasks/task-id.ts'
import { NoQueueLeaderError, StoreUnavailableError } from '../model/errors.ts'
import type { QueueLeaderMessage, ProducerMessage, Request, StalledWaits } from '../model/messages.ts'
import { isUnfinished, type Unfinished } from '../model/questions.ts'
import type { QueueFailure } from '../model/views.ts'
import { AddOrder, type Turn } from './add-order.ts'
import { LeaderConnection, type QueueSource } from './leader-connection.ts'
import { LargeInputs } from './large-inputs.ts'
import type { Entry } from './outbox.ts'
import { lostTaskError, OutcomeWatch } from './outcome-watch.ts'
import { Producer } from './producer.ts'
import { ensureQueues } from './registration.ts'
import { StallWatch } from './stall-watch.ts'
import { whyUnserved } from './unserved.ts'

/** How long a request waits for a leader, unless its caller says otherwise. A takeover takes less. */
const REQUEST_TIMEOUT_MS = 15_000
/** Longer than the leader waits for a worker. */
const AWAIT_WORKERS_MS = 5_000
/** How long `close` waits for the adds that are on their way. */
const CLOSE_MS = 5_000
/** A slow reader of `failures` misses the failures beyond this backlog. */
const MAX_UNREAD_FAILURES = 10_000
/** An owner has about 50 bytes. */
const OWNERS_PER_REQUEST = 2_000

interface OpenRequest {
  readonly request: Request
  readonly answer: Deferred<unknown>
  isSent: boolean
}

/** One process's connection to all queues of a cluster. It connects at its first use. */
export class QueueConnection {
  readonly source: QueueSource
  readonly #lifecycle = new Lifecycle('the connection to the cluster')
  readonly #closing = new AbortController()
  readonly #producer: Producer
  readonly largeInputs: LargeInputs
  readonly #order: AddOrder
  readonly #stalls: StallWatch
  readonly #outcomes = new OutcomeWatch(message => this.#send(message))
  readonly #requests = new Map<number, OpenRequest>()
  /** The queue of each follower. `undefined`: all queues. */
  readonly #followers = new Map<AsyncQueue<QueueFailure>, string | undefined>()
  #leader: LeaderConnection | undefined
  #starting: Promise<LeaderConnection> | undefined
  #lastRequest = 0

  constructor(source: QueueSource) {
    this.source = source
    this.#producer = new Producer(source, () => this.#start(), this.#outcomes)
    const { signal } = this.#closing
    this.largeInputs = new LargeInputs(source, this.#producer, signal, owners => this.unusedOwners(owners))
    this.#producer.uploads = this.largeInputs
    this.#order = new AddOrder(this.#producer, this.largeInputs, signal)
    this.#stalls = new StallWatch(
      source,
      this.#outcomes,
      () => this.ask<StalledWaits>({ type: 'stalledWaits' }).catch(() => undefined),
      () => this.whyUnserved(),
    )
  }

  /** Throws `ClosedError`. */
  push(entry: Entry): void {
    this.#lifecycle.assertOpen()
    this.#order.push(entry)
  }

  /** For an add that may have to wait before it can push. Throws `ClosedError`. */
  takeTurn(queue: string): Turn {
    this.#lifecycle.assertOpen()
    return this.#order.takeTurn(queue)
  }

  /** Resolves to a task's encoded result. Without `isLimited`, it rejects if no node can run the task. */
  result(id: TaskId, options: WaitOptions | undefined, isLimited = true): Promise<string> {
    this.#lifecycle.assertOpen()
    if (this.#starting === undefined) this.#start().catch(() => {})
    this.#stalls.start()
    if (options === undefined) return this.#outcomes.wait(id).promise
    return limited(this.source.platform.clock, `the result of task ${formatTaskId(id)}`, options, signal => {
      const waiter = this.#outcomes.wait(id)
      waiter.isLimited = isLimited
      return orAborted(waiter.promise, signal).finally(() => this.#outcomes.abandon(waiter))
    })
  }

  /** Asks the leader, and asks again if another leader takes over. Throws `NoQueueLeaderError`. */
  async ask<Answer>(request: Request, options: WaitOptions = {}): Promise<Answer> {
    this.#lifecycle.assertOpen()
    const { timeoutMs = REQUEST_TIMEOUT_MS } = options
    const number = ++this.#lastRequest
    const open: OpenRequest = { request, answer: deferred(), isSent: false }
    try {
      return await limited(
        this.source.platform.clock,
        'the request to the queues',
        { ...options, timeoutMs },
        async signal => {
          await orAborted(this.#start(), signal)
          this.#requests.set(number, open)
          this.#sendRequest(number, open)
          return (await orGivenUp(open.answer.promise, signal, () => open.isSent)) as Answer
        },
      )
    } catch (error) {
      if (!(error instanceof TimeoutError) || open.isSent) throw error
      throw new NoQueueLeaderError(timeoutMs, await this.whyUnserved())
    } finally {
      this.#requests.delete(number)
    }
  }

  /** Like `ask`, but repeats an unfinished aggregate. Throws `UsageError` under a leader of 0.3.0. */
  async askCurrent<Answer>(request: Request, options?: WaitOptions): Promise<Answer> {
    const answer = await this.ask<Answer | Unfinished | null>(request, options)
    if (answer === null) throw new UsageError('the leader is too old for this request; upgrade all nodes')
    return isUnfinished(answer) ? this.askCurrent(request, options) : answer
  }

  /** Returns why this process has no link for queues although a node leads. */
  whyUnserved(): Promise<string | undefined> {
    return whyUnserved(this.source, this.#leader)
  }

  /** Waits a limited time until the workers have applied the changes of this process. */
  async awaitWorkers(signal: AbortSignal | undefined): Promise<void> {
    const { clock } = this.source.platform
    const limits = { signal, timeoutMs: AWAIT_WORKERS_MS }
    const applied =
      this.#leader?.isOpen === true
        ? this.ask({ type: 'awaitWorkers' }, limits)
        : limited(clock, 'the change', limits, own => orAborted(this.#producer.untilRead(own), own))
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
    return (
      this.#leader !== undefined || (await this.source.zk.exists(this.source.layout.queues.root)) !== null
    )
  }

  follow(queue: string | undefined, signal: AbortSignal | undefined): AsyncIterableIterator<QueueFailure> {
    this.#lifecycle.assertOpen()
    const end = (): void => {
      signal?.removeEventListener('abort', end)
      failures.end()
      if (this.#followers.delete(failures)) this.#sendFollowed()
    }
    const failures: AsyncQueue<QueueFailure> = new AsyncQueue({
      maxItems: MAX_UNREAD_FAILURES,
      onReturn: end,
    })
    this.#followers.set(failures, queue)
    signal?.addEventListener('abort', end)
    if (signal?.aborted === true) end()
    this.#sendFollowed()
    this.#start().catch((error: unknown) => failures.fail(error))
    return failures
  }

  /** Lets the adds that are on their way arrive, and ends all waits. */
  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      const { clock } = this.source.platform
      await limited(clock, 'the last adds', { timeoutMs: CLOSE_MS }, signal =>
        orAborted(
          this.#order.idle().then(() => this.#producer.idle()),
          signal,
        ),
      ).catch(() => {})
      const error = new ClosedError('the connection to the cluster')
      this.#closing.abort(error)
      this.#producer.close()
      this.#stalls.close()
      this.#outcomes.failAll(() => error)
      for (const { answer } of this.#requests.values()) answer.reject(error)
      for (const failures of this.#followers.keys()) failures.end()
      await this.#leader?.close()
    })
  }

  #start(): Promise<LeaderConnection> {
    this.#starting ??= untilAnswered(this.source.zk, () => this.#connect(), this.#closing.signal).catch(
      (error: unknown) => {
        this.#starting = undefined
        this.#outcomes.failAll(() => error)
        throw error
      },
    )
    return this.#starting
  }

  async #connect(): Promise<LeaderConnection> {
    await ensureQueues(this.source)
    this.#closing.signal.throwIfAborted()
    if (this.#leader !== undefined) return this.#leader
    const leader = new LeaderConnection(this.source, {
      onOpen: () => {
        this.#outcomes.onLinked()
        if (this.#followers.size > 0) this.#sendFollowed()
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
    if (this.#requests.size > 0) this.#start().catch(() => {})
  }

  #onMessage(message: QueueLeaderMessage, lines: readonly string[]): void {
    switch (message.type) {
      case 'added':
      case 'forgotten':
        return this.#producer.onAnswer(message)
      case 'outcomes':
        return this.#outcomes.onOutcomes(message, lines)
      case 'answer':
        return this.#requests.get(message.number)?.answer.resolve(JSON.parse(lines[0]!))
      case 'unavailable': {
        const error = new StoreUnavailableError(message.reason)
        if (message.number !== undefined) this.#requests.get(message.number)?.answer.reject(error)
        return this.#outcomes.fail(message.ids ?? [], error)
      }
      case 'refused':
        return this.#requests.get(message.number)?.answer.reject(new UsageError(message.reason))
      case 'failure': {
        const failure = {
          ...message.failure,
          id: formatTaskId(message.failure.id),
          error: JSON.parse(lines[0]!) as TaskError,
        }
        for (const [failures, queue = failure.queue] of this.#followers)
          if (queue === failure.queue) failures.push(failure)
        return
      }
      case 'deposed':
    }
  }

  #sendRequest(number: number, open: OpenRequest): void {
    open.isSent ||= this.#leader!.isOpen
    this.#send({ type: 'request', number, request: open.request, afterInbox: this.#producer.afterInbox })
  }

  #sendFollowed(): void {
    const queues = [...this.#followers.values()]
    this.#send({ type: 'follow', queues: queues.every(queue => queue !== undefined) ? queues : null })
  }

  #send(message: ProducerMessage): void {
    this.#leader?.send(message)
  }
}
