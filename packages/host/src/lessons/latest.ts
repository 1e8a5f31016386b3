import { deferred } from '@conclave/core'

/** Turns the changes of something into a stream of its states. */
export class Latest {
  #changed = deferred()

  readonly changed = (): void => this.#changed.resolve()

  /** Yields what `read` returns, now and after each change, until the signal aborts. A slow reader gets only the newest state. */
  async *states<State>(read: () => State, signal: AbortSignal): AsyncGenerator<State> {
    signal.addEventListener('abort', this.changed)
    while (!signal.aborted) {
      this.#changed = deferred()
      yield read()
      await this.#changed.promise
    }
  }

  /** Like `states`, while `work` runs. Throws if the work fails. At the end, it aborts the work and waits for it. */
  async *statesDuring<State>(
    work: (signal: AbortSignal) => Promise<unknown>,
    read: () => State,
    signal: AbortSignal,
  ): AsyncGenerator<State> {
    const ending = new AbortController()
    let failure: unknown
    const working = work(AbortSignal.any([signal, ending.signal])).catch((error: unknown) => {
      failure = error
      this.changed()
    })
    try {
      yield* this.states(() => {
        if (failure !== undefined) throw failure
        return read()
      }, signal)
    } finally {
      ending.abort()
      await working
    }
  }
}
