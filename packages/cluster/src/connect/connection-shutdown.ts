// A connection that owns its session shuts down in one order:
//
// 1. Workers take no more tasks, instances leave the registry, and the leaders of services resign.
// 2. Running tasks and HTTP requests finish. The tasks can still call the servers of their own process.
// 3. After a signal, the program's own function runs. Then endless streams end, and the functions that hold a lease return.
// 4. The queues close, and then the session. So all earlier steps can still add tasks.

import { checkDuration, exitOnSignal, shutdownOf, type ZooKeeper } from '@conclave/client'
import { deferred, messageOf, sleep, UsageError, type Timer } from '@conclave/core'
import type { StreamReader } from '../queues/client/queue-connection.ts'
import { CLOSE_TIMEOUT_MS } from './options.ts'

/** How a connection shuts down. */
export interface ShutdownOptions {
  /**
   * On SIGTERM, SIGHUP and Ctrl-C, the connection closes gracefully, and the process exits with code 0. A second signal ends
   * the process at once. A function runs after the requests and tasks have finished, and before leases and queues close.
   * It gets the signal, so write `() => app.close()` if `close` takes another argument. Inside it, `cluster.close()` resolves at once.
   * Default `false`.
   */
  readonly closeOnSignal?: boolean | (() => unknown) | ((signal?: NodeJS.Signals) => unknown) | undefined
  /** How long each step of a shutdown waits for requests, tasks and the program's functions, in milliseconds. Default 10,000. */
  readonly drainTimeoutMs?: number | undefined
  /**
   * The overall deadline of `closeOnSignal`, in milliseconds. After it, the process ends its session, and exits with code 1
   * within two seconds. Default: `drainTimeoutMs` plus 15,000.
   */
  readonly shutdownTimeoutMs?: number | undefined
}

export const SHUTDOWN_OPTIONS = ['closeOnSignal', 'drainTimeoutMs', 'shutdownTimeoutMs'] as const

/** The default deadline of 25 s fits the grace periods of Kubernetes (30 s) and of an agent (35 s). */
const DEADLINE_MARGIN_MS = 15_000

/** Endless streams end this long after the servers have stopped listening, because an open request may be reading one. */
const STREAM_GRACE_MS = 1_000

/** An unanswered request loses its stream this long before the drain timeout, so that it can still answer. */
const ANSWER_MARGIN_MS = 250

/** Throws `UsageError`. */
export function checkShutdownOptions({
  closeOnSignal = false,
  drainTimeoutMs,
  shutdownTimeoutMs,
}: ShutdownOptions): void {
  if (typeof closeOnSignal !== 'boolean' && typeof closeOnSignal !== 'function')
    throw new UsageError('closeOnSignal must be true, false or a function')
  checkDuration('drainTimeoutMs', drainTimeoutMs)
  checkDuration('shutdownTimeoutMs', shutdownTimeoutMs)
}

interface Connection {
  readonly zk: ZooKeeper
  endStreams(isSpared?: (reader: StreamReader) => boolean): void
  close(isForced?: boolean): Promise<void>
}

/** Runs the client's `Shutdown` between the steps of `BaseCluster.close`. */
export class ConnectionShutdown {
  readonly #connection: Connection
  readonly #options: ShutdownOptions
  readonly #steps: ReturnType<typeof shutdownOf>
  readonly #tasksFinished = deferred()
  #finished: Promise<void> | undefined
  #startedAtMs: number | undefined
  #signal: NodeJS.Signals | undefined

  constructor(connection: Connection, options: ShutdownOptions) {
    this.#connection = connection
    this.#options = options
    this.#steps = shutdownOf(connection.zk)
    this.#steps.limitStreams = () => this.#limitStreams()
    if (options.closeOnSignal === undefined || options.closeOnSignal === false) return
    this.#steps.warnsAloud = true
    const forget = exitOnSignal(signal => this.#closeWithinDeadline(signal))
    // The program's own function may wait for the requests of a server that it has not registered.
    const unfollow = options.closeOnSignal === true ? undefined : this.#steps.requests.followAllServers()
    connection.zk.on('state', ({ state }) => {
      if (state !== 'closed') return
      forget()
      unfollow?.()
    })
  }

  /** Starts steps 1 and 2. Returns `false` if no recipe needs them. */
  start(): boolean {
    this.#startedAtMs ??= this.#steps.settings.clock.nowMs()
    if (this.#steps.isNeedless) return false
    if (this.#finished === undefined) this.#steps.runningTasks = this.#tasksFinished.promise
    void this.#steps.runThrough('finish')
    return true
  }

  /** Completes step 3. Call this when the workers have finished their tasks. */
  finish(): Promise<void> {
    return (this.#finished ??= this.#finish())
  }

  async #finish(): Promise<void> {
    const steps = this.#steps
    steps.runningTasks = undefined
    this.#tasksFinished.resolve()
    await steps.runThrough('leave')
    const cancelLimit = this.#limitStreams()
    await steps.runThrough('finish')
    const signal = this.#signal
    if (signal !== undefined)
      await steps.within("the program's own shutdown", () => this.#runOwnFunction(signal))
    steps.add('handOver', () => this.#connection.endStreams())
    await steps.runThrough('end')
    cancelLimit()
  }

  /** Ends the streams repeatedly, because a loop may start late. The grace period starts after the last task. */
  #limitStreams(): () => void {
    const { clock, drainTimeoutMs } = this.#steps.settings
    const answerAtMs = (this.#startedAtMs ?? clock.nowMs()) + drainTimeoutMs - ANSWER_MARGIN_MS
    let timer: Timer | undefined
    let isCancelled = false
    const schedule = (delayMs: number): void => {
      if (isCancelled) return
      timer = clock.setTimer(delayMs, () => {
        const leftMs = answerAtMs - clock.nowMs()
        this.#endStreams(leftMs > 0 ? this.#steps.requests.oldestUnanswered : undefined)
        schedule(leftMs > 0 ? Math.min(leftMs, STREAM_GRACE_MS) : STREAM_GRACE_MS)
      })
    }
    void this.#tasksFinished.promise.then(() => schedule(STREAM_GRACE_MS))
    return () => {
      isCancelled = true
      timer?.cancel()
    }
  }

  /**
   * Spares the loops that an unanswered request may depend on. While a leader resigns, the loops that are older than the
   * request still end, because the request may be waiting for the next leader.
   */
  #endStreams(unanswered: number | undefined): void {
    const steps = this.#steps
    this.#connection.endStreams(({ signal, latestRequest }) => {
      if (signal !== undefined && steps.leaseSignals.has(signal)) return true
      return unanswered !== undefined && (steps.hasBegun('finish') || latestRequest >= unanswered)
    })
  }

  async #runOwnFunction(signal: NodeJS.Signals): Promise<void> {
    const { closeOnSignal } = this.#options
    try {
      if (typeof closeOnSignal === 'function') await this.#steps.callHook(closeOnSignal, signal)
    } catch (error) {
      process.exitCode = 1
      this.#steps.warn(`the closeOnSignal function has failed: ${messageOf(error)}`)
    }
  }

  async #closeWithinDeadline(signal: NodeJS.Signals): Promise<void> {
    this.#signal = signal
    const { clock, drainTimeoutMs } = this.#steps.settings
    const { shutdownTimeoutMs = drainTimeoutMs + DEADLINE_MARGIN_MS } = this.#options
    void this.#steps.beginExit()
    const isLate = await Promise.race([
      this.#connection.close(),
      sleep(clock, shutdownTimeoutMs).then(() => true),
    ])
    if (isLate !== true) return
    this.#steps.warn(`the graceful shutdown was cut short after ${shutdownTimeoutMs} ms (shutdownTimeoutMs)`)
    process.exitCode = 1
    this.#steps.abandon()
    // This returns the running tasks to their queues. The end of the session then frees the leases, even if a worker is stuck.
    await Promise.race([this.#connection.close(true), sleep(clock, CLOSE_TIMEOUT_MS)])
    await this.#connection.zk.close()
  }
}
