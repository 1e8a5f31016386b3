import type { SkippingClock } from '@conclave/cluster'
import { checkOptions, ClosedError, sleep, TimeoutError, UsageError, type Endpoint } from '@conclave/core'
import type { WaitOptions } from '@conclave/recipes'
import { SubscriberWait } from './subscriber-wait.ts'

const DEFAULT_TIMEOUT_MS = 30_000
const POLL_MS = 1

/** Moves the time of the queues from one due time to the next, and lets the tasks and the subscribers run in between. */
export class TimeSkipper {
  readonly #clock: SkippingClock
  readonly #server: Endpoint
  #isSkipping = false
  #isClosed = false

  constructor(clock: SkippingClock, server: Endpoint) {
    this.#clock = clock
    this.#server = server
  }

  /** With `Infinity`, the time stays at the last due time. */
  async skip(call: string, ms: number, options: WaitOptions): Promise<void> {
    checkOptions(call, options, { signal: true, timeoutMs: true })
    if (this.#isSkipping) throw new UsageError(`await the earlier skip or settle before you call ${call}`)
    this.#isSkipping = true
    try {
      await this.#skip(call, ms, options)
    } finally {
      this.#isSkipping = false
    }
  }

  close(): void {
    this.#isClosed = true
  }

  /** Only the jumps count. Otherwise, the speed of the machine would decide whether two days contain two sleeps of a day. */
  async #skip(
    call: string,
    ms: number,
    { timeoutMs = DEFAULT_TIMEOUT_MS, signal }: WaitOptions,
  ): Promise<void> {
    const clock = this.#clock
    const deadlineMs = clock.nowMs() + timeoutMs
    const subscribers = new SubscriberWait(clock, this.#server, timeoutMs)
    let waitedFor = 'the queues'
    for (let leftMs = ms; ; await sleep(clock, POLL_MS, signal)) {
      if (this.#isClosed) throw new ClosedError('the test cluster')
      const wereIdle = await subscribers.surveyAround(() => !clock.outlook().isBusy, signal)
      const { isBusy, activity, stall, dueInMs } = clock.outlook()
      waitedFor = activity ?? subscribers.busy ?? waitedFor
      if (wereIdle && !isBusy) {
        if (stall !== undefined && ms === Infinity) throw new UsageError(`${call} cannot finish: ${stall}`)
        // Due times are rounded up to whole milliseconds.
        const dueMs = Math.floor(dueInMs)
        const isDue = dueMs <= leftMs && dueMs < Infinity
        if (!isDue && (leftMs === 0 || leftMs === Infinity)) {
          if (subscribers.busy === undefined) return
        } else if (subscribers.mayJump) {
          clock.skip(isDue ? dueInMs : leftMs)
          leftMs -= isDue ? dueMs : leftMs
        }
      }
      if (clock.nowMs() >= deadlineMs)
        throw new TimeoutError(`${call}, which waits for ${waitedFor},`, timeoutMs)
    }
  }
}
