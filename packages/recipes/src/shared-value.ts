import type { Data, ZooKeeper } from '@conclave/client'
import { Backoff, checkOptions, deferred, sleep } from '@conclave/core'
import { NodeCache } from './caches/node-cache.ts'
import { VersionedZnode, type VersionedData } from './versioned-znode.ts'
import { limitedCall, orGivenUp, SIGNAL_ONLY, type WaitOptions } from './wait.ts'

const CONTENTION = { baseMs: 5, maxMs: 500 }

/**
 * A value that many processes read, follow and change.
 *
 * Guarantees: `compareAndSet` and `update` lose no change of another client. An error whose `outcome` is `unknown` may have
 * changed the value.
 *
 * Suspended: all calls wait for the reconnect. `observe` reports what has changed meanwhile.
 *
 * Session lost: all calls continue in the next session. If the reply to a write was lost with the session, and another client
 * has written since, the write rejects with the outcome `unknown`.
 *
 * Znodes: `<path>`, persistent, with the data. `SharedValue` and `SharedCount` of Apache Curator use the same znode.
 * `<path>/writer-<session>`, ephemeral, proves the last write of a session.
 */
export class SharedValue {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #znode: VersionedZnode

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#path = path
    this.#znode = new VersionedZnode(zk, path)
  }

  /** The present value. */
  get(options: WaitOptions = {}): Promise<VersionedData> {
    return limitedCall(this.#zk, `reading ${this.#path}`, options, signal => this.#znode.read(signal))
  }

  /** Replaces the value, whatever it is. */
  set(data: Data, options: WaitOptions = {}): Promise<void> {
    return this.update(() => data, options)
  }

  /** Replaces the value if nobody has changed it since `expected`. Resolves to `false` if somebody has. */
  compareAndSet(
    expected: Pick<VersionedData, 'version'>,
    data: Data,
    options: WaitOptions = {},
  ): Promise<boolean> {
    return this.#write(options, signal => this.#znode.write(data, expected.version, signal))
  }

  /** Replaces the value by the result of `change`, which is called again after a concurrent write. */
  update(change: (data: Buffer | null) => Data, options: WaitOptions = {}): Promise<void> {
    const { clock, random } = this.#zk.platform
    const backoff = new Backoff(random, CONTENTION)
    return this.#write(options, async signal => {
      for (;;) {
        const { data, version } = await this.#znode.read(signal)
        if (await this.#znode.write(change(data), version, signal)) return
        await sleep(clock, backoff.nextDelayMs(), signal)
      }
    })
  }

  #write<T>(options: WaitOptions, write: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return limitedCall(this.#zk, `changing ${this.#path}`, options, signal =>
      orGivenUp(write(signal), signal),
    )
  }

  /**
   * The present value and every later one. A slow consumer gets only the newest. Ends when the client is closed or the signal
   * aborts.
   */
  async *observe(options: Pick<WaitOptions, 'signal'> = {}): AsyncGenerator<VersionedData> {
    checkOptions('observe', options, SIGNAL_ONLY)
    const { signal } = options
    const isOver = (): boolean => signal?.aborted === true || this.#zk.state === 'closed'
    if (isOver()) return
    let changed = deferred()
    const wake = (): void => changed.resolve()
    await using cache = new NodeCache(this.#zk, this.#path)
    const offs = (['added', 'changed', 'removed'] as const).map(name => cache.on(name, wake))
    offs.push(this.#zk.on('state', ({ state }) => state === 'closed' && wake()))
    signal?.addEventListener('abort', wake)
    try {
      await cache.start({ signal })
      while (!isOver()) {
        changed = deferred()
        const { current } = cache
        yield { data: current?.data ?? null, version: current?.stat.version }
        await changed.promise
      }
    } catch (error) {
      if (!isOver()) throw error
    } finally {
      for (const off of offs) off()
      signal?.removeEventListener('abort', wake)
    }
  }
}
