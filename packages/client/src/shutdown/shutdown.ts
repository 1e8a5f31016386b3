import type { Server } from 'node:net'
import { inspect } from 'node:util'
import {
  deferred,
  messageOf,
  silentLogger,
  sleep,
  TimeoutError,
  UsageError,
  warnAloud,
  type Clock,
  type LogFields,
  type Logger,
  type Timer,
} from '@conclave/core'
import { endEndlessConnections, serversWithEndlessConnections } from './endless-connections.ts'
import { isInHookOf, runAsHookOf } from './hook-context.ts'
import { OpenRequests } from './open-requests.ts'

/**
 * - `leave`: instances leave their registries, the leaders of services resign, and callers get the time to notice it.
 * - `finish`: servers answer their last requests.
 * - `handOver`: the functions that hold a right return.
 * - `end`: so do the functions that have got a right during the hand-over. No further function begins.
 */
const STEPS = ['leave', 'finish', 'handOver', 'end'] as const

export const DRAIN_TIMEOUT_MS = 10_000

/** How often a shutdown looks for WebSockets to end. */
const SWEEP_MS = 50

/** How long the program's function has to close the WebSockets of a server that still listens. */
const OWN_CLOSE_TIMEOUT_MS = 1_000

type Step = (typeof STEPS)[number]

/** Must limit its own duration, and must not reject. */
type Action = () => Promise<void> | void

interface Settings {
  readonly clock: Clock
  readonly logger: Logger
  readonly drainTimeoutMs: number
}

/** By the `platform` of the client, which each client has for itself. So a proxy of the client finds it, too. */
const shutdowns = new WeakMap<object, Shutdown>()

/** What happens before a client ends its session. Recipes add their actions, so the client knows no recipe. */
export class Shutdown {
  readonly settings: Settings
  /** Whether a program without a logger also learns of the work that a shutdown cuts off. */
  warnsAloud = false
  /** Set while a closing connection waits for its running tasks, which may call the servers of their own process. */
  runningTasks: Promise<void> | undefined
  /** Set while a framework runs its shutdown hooks. It closes the connection after the last hook. */
  awaitsFramework = false
  /** The signals of the functions that hold a lease. Whatever waits with such a signal ends at the hand-over. */
  readonly leaseSignals: WeakSet<AbortSignal> = new WeakSet()
  readonly requests: OpenRequests = new OpenRequests()
  /** Ends the connection's endless streams after a grace period. The returned function cancels this. */
  limitStreams: (() => () => void) | undefined
  readonly #actions = new Map<Action, Step>()
  readonly #runs = new Map<Step, Promise<unknown>>()
  readonly #abandoned = deferred()
  #endsProcess = false
  #runningHook: Promise<void> | undefined

  constructor(platform: object, settings: Settings) {
    this.settings = settings
    shutdowns.set(platform, this)
  }

  /** Whether the session can end at once. */
  get isNeedless(): boolean {
    return this.#actions.size === 0 && this.#runs.size === 0
  }

  /** A signal has asked the process to end, and it exits after this shutdown. */
  get endsProcess(): boolean {
    return this.#endsProcess
  }

  /** Whether the caller is part of the program's function for `closeOnSignal`, which is still running. */
  get isInHook(): boolean {
    return this.#runningHook !== undefined && isInHookOf(this)
  }

  /** Resolves with `false` if the hook returns at once. Such a hook awaits no call, so it cannot deadlock. */
  async hookKeepsRunning(): Promise<boolean> {
    await Promise.race([this.#runningHook, sleep(this.settings.clock, 0)])
    return this.#runningHook !== undefined
  }

  /** Whether an action waits for this step. */
  has(step: Step): boolean {
    return [...this.#actions.values()].includes(step)
  }

  hasBegun(step: Step): boolean {
    return this.#runs.has(step)
  }

  /** An action that is too late for its step runs in the next step. The returned function removes the action. */
  add(step: Step, action: Action): () => void {
    this.#actions.set(action, step)
    return () => void this.#actions.delete(action)
  }

  /** Runs the steps that come before the program's own function for `closeOnSignal`. */
  beginExit(): Promise<void> {
    this.#endsProcess = true
    this.endWebSockets(server => !server.listening)
    return this.runThrough('finish')
  }

  /** Calls the program's function for `closeOnSignal`. */
  async callHook(hook: (signal?: NodeJS.Signals) => unknown, signal: NodeJS.Signals): Promise<void> {
    const { promise, resolve } = deferred()
    this.#runningHook = promise
    this.endAllWebSocketsSoon()
    const busyServers = new Set([...this.requests.busyServers, ...serversWithEndlessConnections()])
    try {
      await runAsHookOf(this, busyServers, () => hook(signal))
    } finally {
      this.#runningHook = undefined
      resolve()
    }
  }

  /** A hook may wait for WebSockets before it closes their server, as `close` of the package `ws` does. */
  endAllWebSocketsSoon(): void {
    const { clock } = this.settings
    clock.setTimer(OWN_CLOSE_TIMEOUT_MS, () => endEndlessConnections(clock, () => true), { unref: true })
  }

  /** Keeps ending the endless connections of the servers that are due. The returned function stops that. */
  endWebSockets(isDue: (server: Server) => boolean): () => void {
    const { clock } = this.settings
    let timer: Timer | undefined
    const sweep = (): void => {
      endEndlessConnections(clock, isDue)
      timer = clock.setTimer(SWEEP_MS, sweep, { unref: true })
    }
    sweep()
    return () => timer?.cancel()
  }

  /** Runs the steps up to `last`. Each step runs once, however many callers there are. */
  async runThrough(last: Step): Promise<void> {
    for (const step of STEPS.slice(0, STEPS.indexOf(last) + 1)) {
      // An action can call `close` again, so the step counts as begun before its actions run.
      if (!this.#runs.has(step))
        this.#runs.set(
          step,
          Promise.resolve().then(() => this.#run(step)),
        )
      await Promise.race([this.#runs.get(step), this.#abandoned.promise])
    }
  }

  /** The overall deadline has passed. The remaining steps still start their actions, but wait for none. */
  abandon(): void {
    this.#abandoned.resolve()
  }

  /** Waits for the user's code for at most `limitMs`. Logs a failure, because the shutdown must go on. */
  async within(
    what: string,
    work: () => unknown,
    limitMs: number = this.settings.drainTimeoutMs,
  ): Promise<void> {
    const { clock } = this.settings
    const late = deferred()
    const timer = clock.setTimer(limitMs, () => late.reject(new TimeoutError(what, limitMs)))
    try {
      await Promise.race([work(), late.promise, this.#abandoned.promise])
    } catch (error) {
      this.warn(`the client closes without ${what}`, { reason: messageOf(error) })
    } finally {
      timer.cancel()
    }
  }

  warn(message: string, fields?: LogFields): void {
    if (this.warnsAloud) warnAloud(this.settings.logger, message, fields)
    else this.settings.logger.log('warn', message, fields)
  }

  #run(step: Step): Promise<unknown> {
    const due = [...this.#actions].filter(([, own]) => STEPS.indexOf(own) <= STEPS.indexOf(step))
    return Promise.all(due.map(async ([action]) => this.#actions.delete(action) && action()))
  }
}

/** The shutdown of a `ZooKeeper`. It is no member, because users would see a member. @internal */
export function shutdownOf({ platform }: { readonly platform: { readonly clock: Clock } }): Shutdown {
  // A client from another copy of this package closes at once, but recipes must still work with it.
  return (
    shutdowns.get(platform) ??
    new Shutdown(platform, { clock: platform.clock, logger: silentLogger, drainTimeoutMs: DRAIN_TIMEOUT_MS })
  )
}

/** Throws `UsageError` unless the option is absent or a duration. @internal */
export function checkDuration(name: string, value: number | undefined): void {
  if (value === undefined || (typeof value === 'number' && value >= 0)) return
  throw new UsageError(`${name} must be a number of milliseconds from 0, it is ${inspect(value)}`)
}
