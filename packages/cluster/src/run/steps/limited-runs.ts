import type { Timer } from '@conclave/core'
import { StepTimeoutError } from '../../base/tasks/step-errors.ts'
import type { StepContext, StepOptions } from '../../base/tasks/step-functions.ts'

export type StepRun = (context: StepContext) => unknown

interface RunLimits {
  readonly name: string
  readonly attempt: number
  readonly timeoutMs: number | undefined
}

interface Timers {
  setTimer(delayMs: number, action: () => void): Timer
}

export function hasLimits(options: StepOptions | undefined): boolean {
  return (options?.timeoutMs ?? options?.attempts ?? options?.backoff) !== undefined
}

/** Runs the steps of an attempt that have limits of their own. Each run has a signal. */
export class LimitedRuns {
  readonly #timers: Timers
  readonly #running = new Map<AbortController, Timer | undefined>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Rejects at the timeout, even if the function ignores its signal and goes on. */
  run(run: StepRun, { name, attempt, timeoutMs }: RunLimits): Promise<unknown> {
    const aborter = new AbortController()
    return new Promise((resolve, reject) => {
      const expire = (): void => {
        const error = new StepTimeoutError(`the step '${name}' ran for longer than ${timeoutMs} ms`)
        reject(error)
        aborter.abort(error)
      }
      this.#running.set(
        aborter,
        timeoutMs === undefined ? undefined : this.#timers.setTimer(timeoutMs, expire),
      )
      Promise.resolve(run({ attempt, signal: aborter.signal })).then(resolve, reject)
    }).finally(() => {
      this.#running.get(aborter)?.cancel()
      this.#running.delete(aborter)
    })
  }

  abort(reason: unknown): void {
    for (const [aborter, timer] of this.#running) {
      timer?.cancel()
      aborter.abort(reason)
    }
  }
}
