import type { Worker } from 'node:worker_threads'
import { codeOf, deferred, messageOf, nodeClock, shippedFile, type Clock } from '@conclave/core'
import { describeThrown, failureOf, type TaskError } from '../base/tasks/task-error.ts'
import { isTestClock } from '../base/tasks/test-clock.ts'
import { ClockRelay } from './clock-relay.ts'
import { startThread } from './heap-limit.ts'
import { HostChannel } from './host-channel.ts'
import { preloadsWithoutTsx } from './preloads.ts'
import type { Printer } from './printer.ts'
import type { Attempt, Crash, ThreadNews, ThreadOutcome } from './run-events.ts'
import { TaskModuleError } from './task-module-error.ts'
import { ThreadMemory } from './thread-memory.ts'
import {
  UNSETTLED_AWAIT_CODE,
  type HoldRequest,
  type ThreadCommand,
  type ThreadData,
  type ThreadMessage,
} from './thread-messages.ts'

/**
 * A terminated thread runs no more JavaScript, but it exits only when a blocking call returns. After this time, the node goes
 * on without it.
 */
const EXIT_MS = 200

/** The messages that concern more than the thread itself. */
export type ThreadReport = Extract<
  ThreadMessage,
  {
    type:
      | 'loaded'
      | 'value'
      | 'job'
      | 'output'
      | 'steps'
      | 'waits'
      | 'strayed'
      | 'needsPermit'
      | 'stopped'
      | 'calling'
      | 'timeout'
      | 'program'
      | 'opening'
      | 'opened'
      | 'uncaught'
      | 'closed'
  }
>

export interface ThreadHandleOptions {
  readonly program: URL
  readonly data: Omit<ThreadData, 'memory'>
  readonly maxTaskHeapMb: number | undefined
  readonly print: Printer
  readonly clock?: Clock
}

export interface ThreadHandler {
  onReport(report: ThreadReport): void
  onNews(news: ThreadNews): void
  onUnloadable(error: TaskModuleError): void
  /** The last call. `crash` is absent after `end`. */
  onEnded(crash: Crash | undefined): void
}

/** Returns the body of task threads. Throws `UsageError` if a bundler has left it out. */
export function threadProgram(): URL {
  return shippedFile(
    'the threads of tasks',
    () => new URL('../../dist/bundle-task-thread.js', import.meta.url),
  )
}

/** A thread that runs attempts, as its node sees it. */
export interface RunningThread {
  readonly memory: ThreadMemory
  send(command: ThreadCommand): void
  give(attempts: readonly Attempt[]): void
  look(withdraw: boolean): void
  end(closeWithinMs: number): Promise<boolean>
}

/** The node's side of one task thread. */
export class ThreadHandle implements RunningThread {
  readonly #options: ThreadHandleOptions
  readonly #handler: ThreadHandler
  readonly memory: ThreadMemory = new ThreadMemory()
  readonly #worker: Worker
  readonly #hasClosed = deferred<void>()
  readonly #channel = new HostChannel(this.memory, command => this.send(command))
  readonly #clockRelay: ClockRelay | undefined
  #isLoaded = false
  #hasResources = false
  #isEnding = false
  #hasEnded = false
  /** Why the thread is about to exit, as far as it has said. */
  #cause: { error?: unknown; culprit?: number; unloadable?: TaskModuleError } = {}

  constructor(options: ThreadHandleOptions, handler: ThreadHandler) {
    this.#options = options
    this.#handler = handler
    const { clock = nodeClock } = options
    const hasTestClock = isTestClock(clock)
    if (hasTestClock) this.#clockRelay = new ClockRelay(clock, news => this.#worker.postMessage(news))
    const workerData: ThreadData = { ...options.data, hasTestClock, memory: this.memory.shared }
    const execArgv =
      workerData.record !== undefined && options.program.protocol !== 'file:'
        ? preloadsWithoutTsx(process.execArgv)
        : undefined
    this.#worker = startThread(
      options.program,
      { workerData, stdin: false, ...(execArgv && { execArgv }) },
      options.maxTaskHeapMb,
    )
      .on('message', (message: ThreadMessage | HoldRequest) => this.#onMessage(message))
      .on('error', error => (this.#cause.error = error))
      .on('exit', code => this.#finish(this.#isEnding ? undefined : this.#crashOf(code)))
  }

  send(command: ThreadCommand): void {
    this.#worker.postMessage(command)
  }

  give(attempts: readonly Attempt[]): void {
    this.#clockRelay?.sendTime()
    this.#channel.give(attempts)
  }

  /** Reports the news of the thread. With `withdraw`, the thread begins none of the attempts that it has got so far. */
  look(withdraw: boolean, extra?: ThreadOutcome): void {
    if (!this.#hasEnded) this.#handler.onNews(this.#channel.news(withdraw, extra))
  }

  /** Gives the thread this much time to close its resources, and terminates it. Resolves to whether they were closed. */
  async end(closeWithinMs: number): Promise<boolean> {
    this.#isEnding = true
    this.look(true)
    let isClosed = true
    if (this.#hasResources) {
      this.send({ type: 'close' })
      isClosed = await within(closeWithinMs, this.#hasClosed.promise)
    }
    if (!(await within(EXIT_MS, this.#worker.terminate()))) this.#worker.unref()
    this.#finish(undefined)
    return isClosed
  }

  #onMessage(message: ThreadMessage | HoldRequest): void {
    if (message.type === 'output') this.#print(message)
    if (this.#hasEnded) return
    switch (message.type) {
      case 'outcomes':
        return this.look(false, message.outcome)
      case 'steps':
        this.#handler.onReport(message)
        return this.look(false)
      case 'hold':
        return this.#clockRelay?.onRequest(message)
      case 'opening':
        this.#hasResources = true
        return this.#handler.onReport(message)
      case 'exiting':
        this.#cause.culprit = message.id
        return
      case 'unloadable':
        this.#cause.unloadable = new TaskModuleError(
          message.module,
          message.error.message,
          errorOf(message.error),
        )
        // The module may have left a timer or a socket.
        return void this.#worker.terminate()
      default:
        this.#isLoaded ||= message.type === 'loaded'
        if (message.type === 'closed') this.#hasClosed.resolve()
        this.#handler.onReport(message)
    }
  }

  #print({ printed, size }: ThreadMessage & { readonly type: 'output' }): void {
    const free = (): void => this.memory.freeOutput(size)
    if (printed === undefined) free()
    else this.#options.print(printed, free)
  }

  #finish(crash: Crash | undefined): void {
    if (this.#hasEnded) return
    this.look(false)
    this.#hasEnded = true
    this.#clockRelay?.close()
    this.#hasClosed.resolve()
    this.#handler.onEnded(crash)
  }

  #crashOf(code: number): Crash {
    const { error, culprit, unloadable } = this.#cause
    if (this.#isLoaded) {
      const cause = error === undefined ? undefined : describeThrown(error)
      return {
        culprit,
        failure: failureOf({ name: 'TaskCrashedError', message: this.#reasonOf(code), cause }),
      }
    }
    const failure =
      unloadable ??
      new TaskModuleError(this.#options.data.modules.join(', '), loadFailure(error, code), error)
    this.#handler.onUnloadable(failure)
    return { culprit: undefined, failure: failureOf(describeThrown(failure)) }
  }

  #reasonOf(code: number): string {
    const { error } = this.#cause
    if (error === undefined) return `the task ended its thread with process.exit(${code})`
    if (codeOf(error) !== 'ERR_WORKER_OUT_OF_MEMORY')
      return `the task brought its thread down: ${messageOf(error)}`
    const { maxTaskHeapMb } = this.#options
    const limit = maxTaskHeapMb === undefined ? 'Node.js allows' : `the ${maxTaskHeapMb} MB of maxTaskHeapMb`
    return `the task needs more memory than ${limit}`
  }
}

function loadFailure(error: unknown, code: number): string {
  if (error !== undefined) return messageOf(error)
  if (code === UNSETTLED_AWAIT_CODE) return 'it waits for something that never comes (a top-level await)'
  return `it calls process.exit(${code}) while it is loaded`
}

function errorOf({ message, fields: _fields, ...rest }: TaskError): Error {
  return Object.assign(new Error(message), rest)
}

/** Resolves to whether the promise has settled in time. Threads run in real time, also in a simulation. */
async function within(ms: number, promise: Promise<unknown>): Promise<boolean> {
  const late = deferred<boolean>()
  const timer = nodeClock.setTimer(ms, () => late.resolve(false))
  const isInTime = await Promise.race([late.promise, promise.then(() => true)])
  timer.cancel()
  return isInTime
}
