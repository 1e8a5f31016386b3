import { ClientClosedError, isTransient, type ZooKeeper } from '@conclave/client'
import {
  Backoff,
  checkOptions,
  ClosedError,
  deferred,
  expandHome,
  Lifecycle,
  orAborted,
  sleep,
  TypedEmitter,
  type ConclaveError,
  type OptionNames,
} from '@conclave/core'
import { lend } from '../lend.ts'
import { limited, type WaitOptions } from '../wait.ts'
import { InvalidConfigError, StaleConfigError } from './config-errors.ts'
import { ConfigHistory } from './config-history.ts'
import { RejectionRecord } from './config-rejections.ts'
import { readState } from './config-state.ts'
import type { ConfigVersion } from './config-version.ts'
import { LocalCopy } from './local-copy.ts'
import { rejectionReason } from './rejection-reason.ts'

/** `signal` and `timeoutMs` limit the wait for the first value. */
export interface ConfigWatchOptions extends WaitOptions {
  /**
   * A file that always contains the last valid version. If no server answers in time, the program starts with this version.
   * Default: no file.
   */
  readonly localCopy?: string | undefined
  /** How long to wait for a server before the local copy is used, in milliseconds. Default 3,000. */
  readonly localCopyAfterMs?: number | undefined
}

/** The events of a `ConfigWatch`. */
export interface ConfigWatchEvents<T> {
  /** There is a new valid version. `null`: the configuration was deleted. */
  changed: ConfigVersion<T> | null
  /** `ConfigWatch.problem` has changed. */
  problem: ConclaveError | undefined
}

/** Returns a version with its validated value. Throws `InvalidConfigError`. */
type Validate<T> = (stored: ConfigVersion) => Promise<ConfigVersion<T>>

const DEFAULT_LOCAL_COPY_AFTER_MS = 3_000

const OPTIONS: OptionNames<ConfigWatchOptions> = {
  localCopy: true,
  localCopyAfterMs: true,
  signal: true,
  timeoutMs: true,
}

/** The last valid value of a configuration. It follows the servers, and keeps the value while they are unreachable. */
export class ConfigWatch<T> {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #validate: Validate<T>
  readonly #rejection: RejectionRecord
  readonly #lifecycle = new Lifecycle('the watch of a configuration')
  readonly #events = new TypedEmitter<ConfigWatchEvents<T>>()
  readonly #closing = new AbortController()
  /** Settles when `#current` is known. */
  readonly #known = deferred()
  #following: Promise<void> = Promise.resolve()
  #localCopy: LocalCopy | undefined
  #current: ConfigVersion<T> | null | undefined
  #problem: ConclaveError | undefined

  constructor(zk: ZooKeeper, path: string, validate: Validate<T>) {
    this.#zk = zk
    this.#path = path
    this.#validate = validate
    this.#rejection = new RejectionRecord(zk, path)
    // Avoid an unhandled rejection if nobody calls `start`.
    this.#known.promise.catch(() => {})
  }

  /** The last valid version, or `null` if there is no configuration. */
  get current(): ConfigVersion<T> | null {
    return lend(this.#current ?? null)
  }

  /**
   * Why `current` may differ from what is stored: the stored value is invalid (`InvalidConfigError`), no server has answered yet
   * (`StaleConfigError`), or a server refuses to show it. Also reports a local copy that cannot be written. Otherwise
   * `undefined`.
   */
  get problem(): ConclaveError | undefined {
    return this.#problem
  }

  /** Calls the listener at every event of that name. The returned function removes the listener. */
  on<Name extends keyof ConfigWatchEvents<T>>(
    name: Name,
    listener: (event: ConfigWatchEvents<T>[Name]) => void,
  ): () => void {
    return this.#events.on(name, listener)
  }

  /** Resolves when `current` is known. `Config.watch` calls this. */
  async start(options: ConfigWatchOptions): Promise<void> {
    checkOptions('watch', options, OPTIONS)
    this.#lifecycle.start()
    const { localCopy, localCopyAfterMs = DEFAULT_LOCAL_COPY_AFTER_MS } = options
    const { clock } = this.#zk.platform
    if (localCopy !== undefined)
      this.#localCopy = new LocalCopy(this.#zk.platform, expandHome(localCopy), this.#path)
    const timer = clock.setTimer(localCopyAfterMs, () => void this.#useLocalCopy())
    this.#following = this.#follow()
    try {
      const limits = { signal: options.signal, timeoutMs: options.timeoutMs }
      await limited(clock, `watch ${this.#path}`, limits, signal => orAborted(this.#known.promise, signal))
    } catch (error) {
      await this.close()
      throw error
    } finally {
      timer.cancel()
    }
  }

  /** Ends all events. `current` keeps its value. */
  close(): Promise<void> {
    return this.#lifecycle.close(() => {
      this.#closing.abort()
      this.#known.reject(new ClosedError(`the watch of ${this.#path}`))
      return this.#following.finally(() => this.#rejection.withdraw())
    })
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #follow(): Promise<void> {
    const { clock, random } = this.#zk.platform
    const { signal } = this.#closing
    const backoff = new Backoff(random)
    while (!signal.aborted) {
      // A `NodeCache` would read the value twice, because value and author must be read together.
      const changed = deferred()
      try {
        const { current } = await readState(this.#zk, this.#path, { watch: () => changed.resolve(), signal })
        await this.#accept(current)
        backoff.reset()
        await orAborted(changed.promise, signal)
      } catch (error) {
        if (signal.aborted) return
        if (!isTransient(error)) {
          this.#known.reject(error)
          if (error instanceof ClientClosedError) return
          this.#report(error as ConclaveError)
        }
        await sleep(clock, backoff.nextDelayMs(), signal).catch(() => {})
      }
    }
  }

  async #accept(stored: ConfigVersion | null): Promise<void> {
    try {
      this.#publish(stored && (await this.#validate(stored)))
      this.#rejection.withdraw()
    } catch (error) {
      if (!(error instanceof InvalidConfigError)) throw error
      if (this.#current === undefined) await this.#useOldVersion()
      if (stored !== null && this.#current !== undefined)
        void this.#rejection.publish(stored.version, rejectionReason(error.issues, stored.value))
      this.#report(error)
      return this.#known.reject(error)
    }
    this.#report(await this.#writeLocalCopy(stored))
  }

  /** Starts with the value that the running programs have: the last valid one. */
  async #useOldVersion(): Promise<void> {
    const { signal } = this.#closing
    for (const kept of await new ConfigHistory(this.#zk, this.#path).list({ signal })) {
      if (kept.value === undefined) continue
      try {
        return this.#publish(await this.#validate(kept))
      } catch (error) {
        if (!(error instanceof InvalidConfigError)) throw error
      }
    }
    await this.#useLocalCopy()
  }

  /** A full disk does not stop the program. */
  async #writeLocalCopy(stored: ConfigVersion | null): Promise<ConclaveError | undefined> {
    try {
      await this.#localCopy?.write(stored)
      return undefined
    } catch (error) {
      return error as ConclaveError
    }
  }

  async #useLocalCopy(): Promise<void> {
    if (this.#localCopy === undefined) return
    try {
      const copy = await this.#localCopy.read()
      if (copy === undefined) return
      const version = copy && (await this.#validate(copy))
      // A server may have answered meanwhile.
      if (this.#current !== undefined || this.#closing.signal.aborted) return
      this.#report(new StaleConfigError(this.#path, this.#localCopy.file, version?.timeMs))
      this.#publish(version)
    } catch (error) {
      this.#report(error as ConclaveError)
    }
  }

  #publish(version: ConfigVersion<T> | null): void {
    const isNew = this.#current === undefined || this.#current?.version !== version?.version
    this.#current = version
    this.#known.resolve()
    if (isNew && !this.#closing.signal.aborted) this.#events.emit('changed', lend(version))
  }

  #report(problem: ConclaveError | undefined): void {
    if (problem?.message === this.#problem?.message) return
    this.#problem = problem
    if (!this.#closing.signal.aborted) this.#events.emit('problem', problem)
  }
}
