import { TimeoutError, type Clock } from '@conclave/core'
import { RetryLaterError } from '../../base/tasks/retry-later.ts'
import { within } from '../../base/znodes/within.ts'

/** A task waits this long for its value, and longer for a large value. */
const PATIENCE_MS = 3_000
const BYTES_PER_MS = 2_000
const RETRY_MS = 5_000

/** Fetches the values of queued tasks from the store. A value that fails or hangs postpones its task, which frees the slot. */
export class StoreDownloads {
  readonly #clock: Clock
  /** The downloads whose tasks have stopped waiting. They continue, so that the next attempt finds the value. */
  readonly #overdue = new Set<string>()
  /**
   * Overdue downloads that have failed for good. The next attempt downloads without a timeout, so that it gets the
   * error. Otherwise its task would be postponed forever.
   */
  readonly #failed = new Set<string>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Throws `RetryLaterError`, and like `download`. */
  async run(
    name: string,
    bytes: number,
    download: (onStoreDown: (reason: string) => never) => Promise<unknown>,
  ): Promise<void> {
    const postpone = (reason = 'the store is slow'): never => {
      const cause = new Error(`a large value is not available: ${reason}`)
      throw new RetryLaterError({ delayMs: RETRY_MS, cause })
    }
    if (this.#overdue.has(name)) postpone()
    const work = download(postpone)
    if (this.#failed.delete(name)) return void (await work)
    const timeoutMs = PATIENCE_MS + bytes / BYTES_PER_MS
    try {
      await within(this.#clock, 'the download', { timeoutMs }, () => work)
    } catch (error) {
      if (!(error instanceof TimeoutError)) throw error
      this.#overdue.add(name)
      const onFailure = (failure: unknown): void => {
        if (!(failure instanceof RetryLaterError)) this.#failed.add(name)
      }
      void work.catch(onFailure).then(() => this.#overdue.delete(name))
      postpone()
    }
  }
}
