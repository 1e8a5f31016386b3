import { onNextTurn } from './platform/node-clock.ts'

/** Lets one waiter continue in each turn of the event loop, in the order of their arrival. I/O and timers run in between. @internal */
export class Turns {
  readonly #waiting = new Set<() => void>()

  /** Resolves in the caller's own turn. */
  next(): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.add(resolve)
      if (this.#waiting.size === 1) this.#schedule()
    })
  }

  #schedule(): void {
    onNextTurn(() => {
      for (const resume of this.#waiting) {
        this.#waiting.delete(resume)
        resume()
        break
      }
      if (this.#waiting.size > 0) this.#schedule()
    })
  }
}
