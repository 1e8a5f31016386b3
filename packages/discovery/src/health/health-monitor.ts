import {
  checkOptions,
  messageOf,
  orAborted,
  TimeoutError,
  TypedEmitter,
  type OptionNames,
  type Timer,
} from '@conclave/core'
import type { HealthCheck, HealthCheckPlatform } from './health-check.ts'
import { DEFAULT_FAILURES_TO_REMOVE, HealthMachine, type HealthThresholds } from './health-machine.ts'

export interface HealthOptions extends HealthThresholds {
  /** One or more checks. All must pass. */
  readonly check: HealthCheck | readonly HealthCheck[]
  /** The pause between two checks in milliseconds. Default 5,000. */
  readonly intervalMs?: number | undefined
  /** A check that takes longer fails. In milliseconds. Default 2,000. */
  readonly timeoutMs?: number | undefined
}

/** What the checks say about an instance. */
export interface Health {
  readonly isHealthy: boolean
  /** The reason of the last failure, if the last check failed. */
  readonly problem: string | undefined
}

export const DEFAULT_INTERVAL_MS = 5_000

/** The pause after the first check in milliseconds. */
const FIRST_PAUSE_MS = 100

const OPTIONS: OptionNames<HealthOptions> = {
  check: true,
  intervalMs: true,
  timeoutMs: true,
  failuresToRemove: true,
  successesToRestore: true,
}

const checkListeners = new WeakMap<HealthOptions, Set<() => void>>()

/**
 * Calls the listener after each check of each monitor with these options. A registration's `health` event comes only at its
 * thresholds. Returns a function that removes the listener.
 */
export function onCheckWith(options: HealthOptions, listener: () => void): () => void {
  const listeners = checkListeners.get(options) ?? new Set()
  checkListeners.set(options, listeners.add(listener))
  return () => void listeners.delete(listener)
}

/** Runs health checks periodically until it is closed. @internal */
export class HealthMonitor {
  /** The options that an agent's decisions depend on, with their defaults. */
  readonly settings: { readonly intervalMs: number; readonly maxFailures: number }
  readonly #platform: HealthCheckPlatform
  readonly #checks: readonly HealthCheck[]
  readonly #timeoutMs: number
  readonly #machine: HealthMachine
  readonly #events = new TypedEmitter<{ checked: Health }>()
  #current: Health = { isHealthy: false, problem: undefined }
  /** Doubles until the first success, because a program that has just started is often ready soon. */
  #pauseMs = FIRST_PAUSE_MS
  #isClosed = false
  #timer: Timer | undefined
  #running: AbortController | undefined

  constructor(platform: HealthCheckPlatform, options: HealthOptions) {
    checkOptions('health', options, OPTIONS)
    this.#platform = platform
    this.#checks = [options.check].flat()
    const { intervalMs = DEFAULT_INTERVAL_MS, failuresToRemove = DEFAULT_FAILURES_TO_REMOVE } = options
    this.settings = { intervalMs, maxFailures: failuresToRemove }
    this.#timeoutMs = options.timeoutMs ?? 2_000
    this.#machine = new HealthMachine(options)
    this.#events.on('checked', () => checkListeners.get(options)?.forEach(listener => listener()))
  }

  /** The latest health status. */
  get current(): Health {
    return this.#current
  }

  /** Calls the listener after each check. The returned function removes it. */
  on(name: 'checked', listener: (health: Health) => void): () => void {
    return this.#events.on(name, listener)
  }

  /** Resolves after the first check, whatever its result. */
  start(): Promise<void> {
    return this.#check()
  }

  /** Ends the checks. */
  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#running?.abort()
  }

  async #check(): Promise<void> {
    const problem = await this.#findProblem()
    if (this.#isClosed) return
    const { clock } = this.#platform
    const isHealthy = this.#machine.step({ hasPassed: problem === undefined, nowMs: clock.nowMs() })
    this.#current = { isHealthy, problem }
    const { intervalMs } = this.settings
    const pauseMs = isHealthy ? intervalMs : Math.min(this.#pauseMs, intervalMs)
    this.#pauseMs = 2 * pauseMs
    this.#timer = clock.setTimer(pauseMs, () => void this.#check(), { unref: true })
    this.#events.emit('checked', this.#current)
  }

  async #findProblem(): Promise<string | undefined> {
    const running = new AbortController()
    this.#running = running
    const { signal } = running
    const timer = this.#platform.clock.setTimer(this.#timeoutMs, () =>
      running.abort(new TimeoutError('the health check', this.#timeoutMs)),
    )
    try {
      const results = Promise.all(this.#checks.map(async check => check(signal, this.#platform)))
      return (await orAborted(results, signal)).includes(false)
        ? 'the health check returned false'
        : undefined
    } catch (error) {
      return messageOf(error)
    } finally {
      timer.cancel()
      // After the first failure, the other checks are pointless.
      running.abort()
    }
  }
}
