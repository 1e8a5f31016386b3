import { Backoff, messageOf, sleep, type Platform } from '@conclave/core'
import { DeposedError } from '../../base/znodes/deposed-error.ts'

export const BACKOFF = { baseMs: 100, maxMs: 5_000 }
/** A request for one page that takes this long is reported as `trouble`. */
export const SLOW_MS = 2_000

/** Repeats the requests of a term until the store answers. `trouble` says why a request still waits. */
export class Retries {
  readonly #platform: Pick<Platform, 'clock' | 'random'>
  readonly #onChange: () => void
  /** The reasons of the requests that have failed or are slow, oldest first. */
  readonly #troubles = new Map<object, string>()

  constructor(platform: Pick<Platform, 'clock' | 'random'>, onChange: () => void) {
    this.#platform = platform
    this.#onChange = onChange
  }

  get trouble(): string | undefined {
    return this.#troubles.values().next().value
  }

  /** Rejects only if the signal aborts, or with `DeposedError`. Without `slowMs`, only a failure sets `trouble`. */
  async run<T>(send: () => Promise<T>, signal: AbortSignal, slowMs?: number): Promise<T> {
    const { clock, random } = this.#platform
    const backoff = new Backoff(random, BACKOFF)
    const note = (reason: string): void => {
      this.#troubles.set(backoff, reason)
      this.#onChange()
    }
    const timer =
      slowMs === undefined
        ? undefined
        : clock.setTimer(slowMs, () => note(`the store has not answered for ${slowMs / 1000} s`))
    try {
      for (;;) {
        signal.throwIfAborted()
        try {
          return await send()
        } catch (error) {
          if (signal.aborted || error instanceof DeposedError) throw error
          timer?.cancel()
          note(messageOf(error))
        }
        await sleep(clock, backoff.nextDelayMs(), signal)
      }
    } finally {
      timer?.cancel()
      if (this.#troubles.delete(backoff)) this.#onChange()
    }
  }
}
