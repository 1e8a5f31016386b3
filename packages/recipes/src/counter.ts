import type { ZooKeeper } from '@conclave/client'
import {
  Backoff,
  checkOptions,
  deferred,
  sleep,
  UsageError,
  type Deferred,
  type OptionNames,
} from '@conclave/core'
import { VersionedZnode } from './versioned-znode.ts'
import { limitedCall, orGivenUp, WAIT_OPTIONS, type WaitOptions } from './wait.ts'

export interface CounterOptions {
  /**
   * How the znode stores the number. `curator`: 8 bytes, as `DistributedAtomicLong`. `kazoo`: decimal digits, as `Counter`.
   * Default `curator`.
   */
  readonly format?: 'curator' | 'kazoo' | undefined
}

/** The value after a change. */
interface Changed {
  readonly value: bigint
  /** `false` if `apply` has left the value unchanged. */
  readonly isChanged: boolean
}

/** A change that waits for a write. */
interface Change {
  /** Returns the new value, or `undefined` to leave the value unchanged. Throws if the change is impossible. */
  readonly apply: (value: bigint) => bigint | undefined
  readonly done: Deferred<Changed>
  /** A caller who gives up during a write does not know its outcome. */
  isInWrite: boolean
}

interface Known {
  readonly value: bigint
  readonly version: number | undefined
}

/** Contention ends within milliseconds, so the delays are short. */
const CONTENTION = { baseMs: 5, maxMs: 500 }

const OPTIONS: OptionNames<CounterOptions> = { format: true }

/**
 * A 64-bit integer that many processes change.
 *
 * Guarantees: each `add` counts exactly once, or rejects. An error whose `outcome` is `unknown` may have counted. Changes of
 * one `Counter` that wait at the same time share one write.
 *
 * Suspended: changes wait for the reconnect. If a reply was lost, the counter first finds out whether the change was applied.
 *
 * Session lost: changes continue in the next session. If the reply was lost with the session, and another client has written
 * since, the change rejects with the outcome `unknown`.
 *
 * Znodes: `<path>`, persistent, with the number. A missing znode counts as 0. `DistributedAtomicLong` of Apache Curator uses the
 * same znode, and with `format: 'kazoo'` the `Counter` of kazoo. `<path>/writer-<session>`, ephemeral, proves the last write of
 * a session.
 */
export class Counter {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #format: 'curator' | 'kazoo'
  readonly #znode: VersionedZnode
  readonly #waiting = new Set<Change>()
  #isWorking = false
  /** The state after this counter's last write. Another client may have changed it since. */
  #known: Known | undefined

  constructor(zk: ZooKeeper, path: string, options: CounterOptions = {}) {
    checkOptions('Counter', options, OPTIONS)
    this.#zk = zk
    this.#path = path
    this.#format = options.format ?? 'curator'
    this.#znode = new VersionedZnode(zk, path)
  }

  /** The present value. */
  get(options: WaitOptions = {}): Promise<bigint> {
    return limitedCall(
      this.#zk,
      `reading ${this.#path}`,
      options,
      async signal => (await this.#read(signal)).value,
    )
  }

  /** Adds a number, which may be negative. Resolves to the new value. */
  async add(amount: bigint | number = 1n, options: WaitOptions = {}): Promise<bigint> {
    const summand = toInt64(amount)
    return (await this.#change(value => toInt64(value + summand), options)).value
  }

  /** Replaces the value, whatever it is. */
  async set(value: bigint | number, options: WaitOptions = {}): Promise<void> {
    const next = toInt64(value)
    await this.#change(() => next, options)
  }

  /** Replaces the value if it is `expected`. Resolves to `false` if it is not. */
  async compareAndSet(
    expected: bigint | number,
    value: bigint | number,
    options: WaitOptions = {},
  ): Promise<boolean> {
    const [from, to] = [toInt64(expected), toInt64(value)]
    return (await this.#change(current => (current === from ? to : undefined), options)).isChanged
  }

  #change(apply: Change['apply'], options: WaitOptions): Promise<Changed> {
    checkOptions('changing a counter', options, WAIT_OPTIONS)
    const change: Change = { apply, done: deferred(), isInWrite: false }
    return limitedCall(this.#zk, `changing ${this.#path}`, options, async signal => {
      signal.throwIfAborted()
      this.#waiting.add(change)
      void this.#work()
      try {
        return await orGivenUp(change.done.promise, signal, () => change.isInWrite)
      } finally {
        this.#waiting.delete(change)
      }
    })
  }

  /** Only one write runs at a time. The next one contains all changes that come meanwhile. */
  async #work(): Promise<void> {
    if (this.#isWorking) return
    this.#isWorking = true
    const { clock, random } = this.#zk.platform
    const backoff = new Backoff(random, CONTENTION)
    while (this.#waiting.size > 0) {
      try {
        const before = this.#known ?? (await this.#read())
        if (await this.#write([...this.#waiting], before)) backoff.reset()
        else await sleep(clock, backoff.nextDelayMs())
      } catch (error) {
        this.#known = undefined
        for (const change of this.#waiting) this.#settle(change, error as Error)
      }
    }
    this.#isWorking = false
  }

  /** Returns `false` if the changes must be computed again, because the value has changed. */
  async #write(changes: readonly Change[], before: Known): Promise<boolean> {
    let { value } = before
    const results = changes.map(({ apply }): Changed | Error => {
      try {
        const next = apply(value)
        value = next ?? value
        return { value, isChanged: next !== undefined }
      } catch (error) {
        return error as Error
      }
    })
    const isKnown = this.#known !== undefined
    this.#known = undefined
    if (results.some(result => !(result instanceof Error) && result.isChanged)) {
      for (const change of changes) change.isInWrite = true
      const isWritten = await this.#znode.write(this.#encode(value), before.version)
      for (const change of changes) change.isInWrite = false
      if (!isWritten) return false
      this.#known = { value, version: (before.version ?? -1) + 1 }
    } else if (isKnown) {
      // Only a write proves that the cached value is current. Nothing was written, so read the value again.
      return this.#write(changes, await this.#read())
    }
    changes.forEach((change, i) => this.#settle(change, results[i]!))
    return true
  }

  #settle(change: Change, result: Changed | Error): void {
    this.#waiting.delete(change)
    if (result instanceof Error) change.done.reject(result)
    else change.done.resolve(result)
  }

  async #read(signal?: AbortSignal): Promise<Known> {
    const { data, version } = await this.#znode.read(signal)
    return { value: this.#decode(data ?? Buffer.alloc(0)), version }
  }

  #encode(value: bigint): Buffer {
    if (this.#format === 'kazoo') return Buffer.from(String(value))
    const data = Buffer.alloc(8)
    data.writeBigInt64BE(value)
    return data
  }

  #decode(data: Buffer): bigint {
    if (data.length === 0) return 0n
    if (this.#format === 'curator' && data.length === 8) return data.readBigInt64BE()
    if (this.#format === 'kazoo' && /^-?\d+$/.test(data.toString())) return BigInt(data.toString())
    throw new UsageError(`${this.#path} does not contain a counter in the format of ${this.#format}`)
  }
}

function toInt64(value: bigint | number): bigint {
  if (typeof value === 'number' && !Number.isSafeInteger(value)) {
    throw new UsageError(`a counter needs a whole number, and not ${value}`)
  }
  const exact = BigInt(value)
  if (BigInt.asIntN(64, exact) !== exact) throw new UsageError(`${exact} does not fit into 64 bits`)
  return exact
}
