import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { until } from './until.ts'
import { limitedCall, type WaitOptions } from './wait.ts'

/**
 * A barrier that holds all processes back while it is set.
 *
 * Guarantees: `wait` resolves only after it has seen that the barrier is not set. Somebody may set it again meanwhile.
 *
 * Suspended: `wait` continues after the reconnect.
 *
 * Session lost: `wait` continues in the next session. The barrier stays set, because it belongs to no session.
 *
 * Znodes: `<path>`, persistent, exists while the barrier is set. `DistributedBarrier` of Apache Curator and `Barrier` of kazoo
 * use the same znode.
 */
export class Barrier {
  readonly #zk: ZooKeeper
  readonly #path: string

  constructor(zk: ZooKeeper, path: string) {
    this.#zk = zk
    this.#path = path
  }

  /** Sets the barrier, if it is not set yet. */
  set(options: WaitOptions = {}): Promise<void> {
    return this.#repeat(`setting the barrier ${this.#path}`, options, signal =>
      this.#zk.ensurePath(this.#path, { signal }),
    )
  }

  /** Removes the barrier, if it is set. All waiting processes continue. */
  remove(options: WaitOptions = {}): Promise<void> {
    return this.#repeat(`removing the barrier ${this.#path}`, options, signal =>
      this.#zk.delete(this.#path, { signal }).catch((error: unknown) => {
        if (!(error instanceof NoNodeError)) throw error
      }),
    )
  }

  /** Repeats a request after a lost reply. */
  async #repeat(
    what: string,
    options: WaitOptions,
    request: (signal: AbortSignal) => Promise<void>,
  ): Promise<void> {
    await limitedCall(this.#zk, what, options, signal =>
      until(this.#zk, signal, async () => {
        await request(signal)
        return true
      }),
    )
  }

  /** Whether the barrier is set now. */
  async isSet(options: WaitOptions = {}): Promise<boolean> {
    return limitedCall(
      this.#zk,
      `a look at the barrier ${this.#path}`,
      options,
      async signal => (await this.#zk.exists(this.#path, { signal })) !== null,
    )
  }

  /** Resolves when the barrier is not set. */
  async wait(options: WaitOptions = {}): Promise<void> {
    await limitedCall(this.#zk, `the wait at the barrier ${this.#path}`, options, signal =>
      until(
        this.#zk,
        signal,
        async watch => ((await this.#zk.exists(this.#path, { watch, signal })) === null ? true : undefined),
        this.#path,
      ),
    )
  }
}
