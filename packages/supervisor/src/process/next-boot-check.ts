import { isDeepStrictEqual } from 'node:util'
import { sleep, type Clock } from '@conclave/core'
import type { Recipe } from '../machines/release.ts'

/** Reading an ecosystem file starts a process. The check runs only between a rejection and the repair of the files. */
export const BOOT_CHECK_INTERVAL_MS = 5_000

type Variables = Recipe['variables']

export interface NextBootCheckOptions {
  readonly clock: Clock
  /** Resolves with the variables that the agent's next start would use, unless they are those of the running release. */
  readonly readChanged: () => Promise<Variables | undefined>
  readonly onChange: () => void
}

/** An agent stores no variable, so it cannot keep a rejected value from its next start. It can only report that value's file. */
export class NextBootCheck {
  problem: string | undefined
  readonly #options: NextBootCheckOptions
  #running: AbortController | undefined

  constructor(options: NextBootCheckOptions) {
    this.#options = options
  }

  /** Call this after a rejection. The problem lasts until the variables on disk change. */
  start(): void {
    this.#running?.abort()
    this.#running = new AbortController()
    void this.#watch(this.#running.signal)
  }

  stop(): void {
    this.#running?.abort()
    this.#set(undefined)
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { clock, readChanged } = this.#options
    const rejected = await readChanged()
    // A file may compute a value afresh at each read, such as the time.
    let present = rejected && (await readChanged())
    while (!signal.aborted) {
      if (present === undefined || !isDeepStrictEqual(present, rejected)) return this.stop()
      this.#set(
        'the next boot would use the variables of a rejected release; restore them in the --env-file or the ecosystem file',
      )
      await sleep(clock, BOOT_CHECK_INTERVAL_MS, signal).catch(() => {})
      if (!signal.aborted) present = await readChanged()
    }
  }

  #set(problem: string | undefined): void {
    if (problem === this.problem) return
    this.problem = problem
    this.#options.onChange()
  }
}
