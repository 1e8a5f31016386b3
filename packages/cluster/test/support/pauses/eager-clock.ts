import { onNextTurn, type Clock } from '@conclave/core'
import { inlineZlib } from '../inline-zlib.ts'

/**
 * Virtual time for a world without real I/O. `VirtualClock` waits twenty turns of the event loop after each timer. This clock
 * waits only while a turn has work, which is several times faster.
 */
export class EagerClock implements Clock {
  #nowMs = 1_000
  /** The earliest is last. */
  readonly #timers: { atMs: number; callback: (() => void) | undefined }[] = []

  nowMs(): number {
    return this.#nowMs
  }

  wallMs(): number {
    return this.#nowMs
  }

  setTimer(delayMs: number, callback: (() => void) | undefined) {
    const timer = { atMs: this.#nowMs + Math.max(0, delayMs), callback }
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs > timer.atMs) + 1, 0, timer)
    return { cancel: () => void (timer.callback = undefined) }
  }

  /** Fires timers until the promise settles, or until this much time has passed. */
  async passing<T>(promise: Promise<T>, maxMs: number): Promise<T> {
    using _zlib = inlineZlib()
    return await new Promise((resolve, reject) => {
      let isOver = false
      const limit = this.setTimer(maxMs, () => ((isOver = true), reject(new Error('a call does not return'))))
      void promise.finally(() => ((isOver = true), limit.cancel())).then(resolve, reject)
      const turn = () => {
        if (isOver) return
        if (!process.getActiveResourcesInfo().includes('Immediate')) this.#fireNext()
        onNextTurn(turn)
      }
      onNextTurn(turn)
    })
  }

  #fireNext(): void {
    let timer
    do timer = this.#timers.pop()!
    while (timer.callback === undefined)
    this.#nowMs = timer.atMs
    timer.callback()
  }
}
