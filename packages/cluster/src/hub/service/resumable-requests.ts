import { Cancellation, codeOf, ConclaveError, YoungMap, type Clock, type Timer } from '@conclave/core'

/**
 * How long a request waits for its application after their tunnel has ended. An application that has only gone silent may be
 * blocked, so it gets longer.
 */
export const RESUME_MS = { closed: 15_000, silent: 60_000 }

interface Run {
  readonly result: Promise<unknown>
  readonly aborter: Cancellation
  /** The end of the stream that asked last. */
  asker: Cancellation
  timer?: Timer | undefined
}

/** The requests that outlast their tunnel, so that an application gets the first answer on its next tunnel. */
export class ResumableRequests {
  readonly #clock: Clock
  readonly #runs = new YoungMap<string, Run>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** `asker` aborts when the stream ends. Its reason has a `cause` unless the application has closed the stream. */
  run(key: string, asker: Cancellation, work: (ending: Cancellation) => Promise<unknown>): Promise<unknown> {
    const aborter = new Cancellation()
    this.#end(key, undefined)
    this.#runs.set(key, { result: work(aborter), aborter, asker })
    return this.resume(key, asker)
  }

  /** Throws `ANSWER_LOST`. */
  resume(key: string, asker: Cancellation): Promise<unknown> {
    const run = this.#runs.get(key)
    if (run === undefined)
      throw new ConclaveError('the hub does not know the request', {
        code: 'ANSWER_LOST',
        outcome: 'unknown',
      })
    run.timer?.cancel()
    run.asker = asker
    const onEnd = (): void => {
      if (this.#runs.get(key) !== run || run.asker !== asker) return
      const reason = asker.reason as Error
      if (reason.cause === undefined) return this.#end(key, reason)
      const waitMs = codeOf(reason.cause) === 'ETIMEDOUT' ? RESUME_MS.silent : RESUME_MS.closed
      run.timer = this.#clock.setTimer(waitMs, () => this.#end(key, reason), { unref: true })
    }
    asker.onAbort(onEnd)
    return run.result
  }

  #end(key: string, reason: Error | undefined): void {
    const run = this.#runs.get(key)
    this.#runs.delete(key)
    run?.timer?.cancel()
    run?.aborter.abort(reason)
  }
}
