import {
  reportToAgent,
  ClosedError,
  ConclaveError,
  messageOf,
  TypedEmitter,
  UsageError,
  warnAloud,
} from '@conclave/core'
import type { ResolvedConnection } from '../../connect/options.ts'
import { poolIdOf } from '../../base/link/messages.ts'
import type { Port } from '../../run/borrowed-thread.ts'
import { ThreadMemory } from '../../run/thread-memory.ts'
import type { ThreadCommand } from '../../run/thread-messages.ts'
import { AttemptHost } from '../../run/thread/attempt-host.ts'
import type { RunningAttempt } from '../../run/thread/attempt.ts'
import { runAsListener, runIsolated } from '../../run/thread/current-attempt.ts'
import type { ThreadResources } from '../../run/thread/resources.ts'
import type { CloseWorkerOptions, QueueWorker, QueueWorkerEvents } from '../../base/tasks/queue-worker.ts'
import { AttemptEvents } from './attempt-events.ts'
import type { Batcher } from './batcher.ts'
import type { HandlerTable } from './handler-table.ts'
import { withoutOwnAttempt } from './inner-close.ts'
import { channelFor } from './local-port.ts'
import type { NodeCalls, StartedNode } from './node-calls.ts'
import type { PortCalls } from './port-calls.ts'
import { noticeRepeatedWork } from './repeated-work.ts'
import { checkConcurrency, closeTimeoutOf, type ResolvedWork } from './work-options.ts'

const EVENTS: readonly (keyof QueueWorkerEvents)[] = [
  'started',
  'succeeded',
  'failed',
  'interrupted',
  'warning',
  'error',
]

export interface HandlerWorkerOptions extends ResolvedWork, StartedNode {
  readonly connection: ResolvedConnection
  readonly queue: string
  /** The name of the worker's pool. */
  readonly name: string
  readonly handlers: HandlerTable
  readonly node: PortCalls<NodeCalls>
  readonly resources: ThreadResources
  readonly onClosed: () => Promise<void>
}

/** One `queue.work`: an `AttemptHost` in the application's thread, and the controls of its pool in the node. */
export class HandlerWorker implements QueueWorker {
  readonly id: string
  readonly queue: string
  /** Whether its user has got the worker. */
  isOpen = false
  readonly #options: HandlerWorkerOptions
  readonly #events = new TypedEmitter<QueueWorkerEvents>()
  /** A listener that is added twice runs once. */
  readonly #guards = new Map<string, WeakMap<object, (event: never) => void>>(
    EVENTS.map(name => [name, new WeakMap()]),
  )
  readonly #batcher: Batcher | undefined
  #host: AttemptHost | undefined
  #port: Port | undefined
  #concurrency: number
  #isPaused = false
  #closing: Promise<void> | undefined
  #forgetWork: (() => void) | undefined

  constructor(options: HandlerWorkerOptions) {
    this.id = poolIdOf(options.nodeId, options.name)
    this.queue = options.queue
    this.#options = options
    this.#concurrency = options.concurrency
    this.#batcher = options.handlers.useBatcher(options.connection.platform.clock)
    this.#batcher?.limit(options.concurrency, options.hasExplicitConcurrency)
  }

  /** Each task of a batch has a slot. */
  get #slots(): number {
    return this.#concurrency * (this.#batcher?.size ?? 1)
  }

  get concurrency(): number {
    return this.#concurrency
  }

  set concurrency(count: number) {
    checkConcurrency(count)
    this.#concurrency = count
    this.#batcher?.limit(count)
    if (this.#closing === undefined)
      this.#options.node.tell('change', this.#options.name, { slots: this.#slots })
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  get running(): readonly RunningAttempt[] {
    return this.#host?.running ?? []
  }

  async open(): Promise<void> {
    const { name, queue, labels, handlers, node, middleware, resources, valuesFolder, maxBlockedMs } =
      this.#options
    const { port1: own, port2: port } = channelFor(this.#options.connection)
    const memory = new ThreadMemory().shared
    this.#port = own
    this.#forgetWork = noticeRepeatedWork(this.#options)
    const spec = {
      name,
      queue,
      labels,
      codeVersion: this.#options.codeVersion,
      slots: this.#slots,
      handlers: { names: handlers.names, host: { port, memory } },
    }
    reportToAgent({ type: 'mayBlock', forMs: Math.min(maxBlockedMs, Number.MAX_SAFE_INTEGER) })
    const claim = await node.call('open', [spec, maxBlockedMs], [port])
    const host = new AttemptHost({
      ...{ workerId: this.id, isShared: true, memory, valuesFolder, middleware, resources },
      tasks: handlers,
      handlers,
      claim,
      clock: this.#options.connection.platform.clock,
      send: message => own.postMessage(message),
      observer: new AttemptEvents(this.#events),
    })
    // The first command comes in a later turn, so the caller of `work` can add listeners before the first attempt.
    own.on('message', (command: ThreadCommand) => host.perform(command))
    this.#host = host
    this.isOpen = true
  }

  pause(): Promise<void> {
    return this.#setPaused(true)
  }

  resume(): Promise<void> {
    return this.#setPaused(false)
  }

  on<Name extends keyof QueueWorkerEvents>(
    name: Name,
    listener: (event: QueueWorkerEvents[Name]) => void,
  ): () => void {
    if (!EVENTS.includes(name))
      throw new UsageError(`a worker has no event '${name}'; it has ${EVENTS.join(', ')}`)
    if (name === 'error') return this.#events.on(name, listener)
    const guards = this.#guards.get(name)!
    if (!guards.has(listener)) guards.set(listener, this.#guard(name, listener))
    return this.#events.on(name, guards.get(listener) as typeof listener)
  }

  /** A listener is no part of its attempt. If its error ended the process, a finished task would run again. */
  #guard<Event>(name: string, listener: (event: Event) => unknown): (event: Event) => void {
    const report = (cause: unknown): void => {
      const message = `a listener of '${name}' has thrown: ${messageOf(cause)}`
      if (!this.emit('error', new ConclaveError(message, { code: 'LISTENER_FAILED', cause })))
        warnAloud(this.#options.connection.logger, message, { workerId: this.id })
    }
    return event => {
      try {
        const returned = runAsListener(() => listener(event))
        if (returned !== undefined) Promise.resolve(returned).catch(report)
      } catch (error) {
        report(error)
      }
    }
  }

  /** Returns whether somebody listens. */
  emit<Name extends 'warning' | 'error'>(name: Name, event: QueueWorkerEvents[Name]): boolean {
    runIsolated(undefined, () => this.#events.emit(name, event))
    return this.#events.hasListeners(name)
  }

  async close(options: CloseWorkerOptions | boolean = {}): Promise<void> {
    const closing = this.stop(closeTimeoutOf(options) ?? Infinity)
    return withoutOwnAttempt(closing, () => this.running, this.#options.connection.platform.clock)
  }

  /** Unlike `close`, it also waits for a handler that calls it. */
  async stop(timeoutMs: number): Promise<void> {
    const { node, name, onClosed } = this.#options
    this.#forgetWork?.()
    // Without a grace period, a new batch would be aborted at once.
    if (timeoutMs > 0) this.#batcher?.hurry()
    // Another worker may have the name of a closed pool by now.
    if (this.#port === undefined) return this.#closing
    // A node that has failed has no pools left.
    const left = node.call('leave', [name, timeoutMs]).catch(() => {})
    return (this.#closing ??= left.then(() => {
      this.#host?.abortAll()
      this.#port?.close()
      this.#port = undefined
      return onClosed()
    }))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #setPaused(isPaused: boolean): Promise<void> {
    if (this.#closing !== undefined) throw new ClosedError(`the worker of the queue '${this.queue}'`)
    this.#isPaused = isPaused
    await this.#options.node.call('change', [this.#options.name, { isPaused }])
  }
}
