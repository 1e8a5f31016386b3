// Extends a test cluster's clock into a task thread. The node runs the timers of the thread's held tasks.

import { realClock, type Timer } from '@conclave/core'
import type { TestClock } from '../base/tasks/test-clock.ts'
import type { ClockNews, HoldRequest } from './thread-messages.ts'

/** The node's side. */
export class ClockRelay {
  readonly #clock: TestClock
  readonly #send: (news: ClockNews) => void
  readonly #timers = new Map<number, Timer>()

  constructor(clock: TestClock, send: (news: ClockNews) => void) {
    this.#clock = clock
    this.#send = send
  }

  sendTime(woken?: number): void {
    this.#send({ type: 'clock', skippedMs: this.#clock.skippedMs, woken })
  }

  onRequest({ number, hold }: HoldRequest): void {
    this.#timers.get(number)?.cancel()
    if (hold === undefined) this.#timers.delete(number)
    else
      this.#timers.set(
        number,
        this.#clock.holdTasks(hold.taskIds, hold.delayMs, () => this.sendTime(number)),
      )
  }

  close(): void {
    for (const timer of this.#timers.values()) timer.cancel()
  }
}

/** The thread's side. */
export class RelayedClock implements TestClock {
  readonly nowMs: TestClock['nowMs'] = () => realClock.nowMs()
  readonly wallMs: TestClock['wallMs'] = () => realClock.wallMs()
  readonly setTimer: TestClock['setTimer'] = (...timer) => realClock.setTimer(...timer)
  skippedMs = 0
  readonly #send: (request: HoldRequest) => void
  readonly #wakers = new Map<number, () => void>()
  #nextNumber = 0

  constructor(send: (request: HoldRequest) => void) {
    this.#send = send
  }

  holdTasks(taskIds: readonly string[], delayMs: number, onWake: () => void): Timer {
    const number = this.#nextNumber++
    const cancel = (): void => {
      if (this.#wakers.delete(number)) this.#send({ type: 'hold', number })
    }
    this.#wakers.set(number, () => {
      cancel()
      onWake()
    })
    this.#send({ type: 'hold', number, hold: { taskIds, delayMs } })
    return { cancel }
  }

  onNews({ skippedMs, woken }: ClockNews): void {
    this.skippedMs = skippedMs
    if (woken !== undefined) this.#wakers.get(woken)?.()
  }
}
