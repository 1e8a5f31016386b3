import { deferred, orAborted, sleep, type Clock } from '@conclave/core'

export interface ChoreOptions {
  readonly clock: Clock
  /** The shortest pause between two runs. */
  readonly restMs: number
  /** Without a request, the work runs again after this time. */
  readonly everyMs: number
  readonly signal: AbortSignal
  readonly onFailure: (error: unknown) => void
}

/** Work that runs on request, and regularly after the first request. Its runs never overlap. */
export class Chore {
  readonly #work: () => Promise<void>
  readonly #options: ChoreOptions
  #wake: (() => void) | undefined

  constructor(work: () => Promise<void>, options: ChoreOptions) {
    this.#work = work
    this.#options = options
  }

  get isStarted(): boolean {
    return this.#wake !== undefined
  }

  request(): void {
    if (this.#wake !== undefined) return this.#wake()
    this.#repeat().catch((error: unknown) => {
      if (!this.#options.signal.aborted) this.#options.onFailure(error)
    })
  }

  async #repeat(): Promise<void> {
    const { clock, restMs, everyMs, signal } = this.#options
    for (;;) {
      const { promise, resolve } = deferred()
      this.#wake = resolve
      signal.throwIfAborted()
      await this.#work()
      if (restMs > 0) await sleep(clock, restMs, signal)
      const timer = clock.setTimer(everyMs - restMs, resolve, { unref: true })
      await orAborted(promise, signal).finally(() => timer.cancel())
    }
  }
}
