import type { SkippingClock } from '@conclave/cluster'
import {
  checkOptions,
  ClosedError,
  deferred,
  orAborted,
  sleep,
  TimeoutError,
  UsageError,
  type Endpoint,
} from '@conclave/core'
import { surveyTopics, type TopicActivity, type WaitOptions } from '@conclave/recipes'

const DEFAULT_TIMEOUT_MS = 30_000
const POLL_MS = 1
/** A subscriber delays the jumps only this long, because its handler may wait for a delayed task. */
const SUBSCRIBER_PATIENCE_MS = 5_000

/** Moves the time of the queues from one due time to the next, and lets the tasks and the subscribers run in between. */
export class TimeSkipper {
  readonly #clock: SkippingClock
  readonly #server: Endpoint
  #isSkipping = false
  #isClosed = false

  constructor(clock: SkippingClock, server: Endpoint) {
    this.#server = server
    this.#clock = clock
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
    let waitedFor = 'the queues'
    const timeout = (): Error => new TimeoutError(`${call}, which waits for ${waitedFor},`, timeoutMs)
    // A survey asks the server, which the test may have slowed down or stopped.
    const survey = (): Promise<TopicActivity> => {
      const { promise, resolve, reject } = deferred<TopicActivity>()
      const timer = clock.setTimer(deadlineMs - clock.nowMs(), () => reject(timeout()))
      surveyTopics(this.#server).then(resolve, reject)
      return orAborted(promise, signal).finally(() => timer.cancel())
    }
    let subscribersBusySinceMs: number | undefined
    for (let leftMs = ms; ; await sleep(clock, POLL_MS, signal)) {
      if (this.#isClosed) throw new ClosedError('the test cluster')
      // A task can publish, and a handler can add a task. So the queues must be idle between two equal surveys of the topics.
      const before = await survey()
      const between = clock.outlook()
      const after = between.isBusy ? before : await survey()
      const topicWork = before.busy ?? after.busy ?? (before.stamp === after.stamp ? undefined : 'the topics')
      subscribersBusySinceMs = topicWork === undefined ? undefined : (subscribersBusySinceMs ?? clock.nowMs())
      const { isBusy, activity, stall, dueInMs } = clock.outlook()
      waitedFor = activity ?? topicWork ?? waitedFor
      if (!isBusy && !between.isBusy) {
        if (stall !== undefined && ms === Infinity) throw new UsageError(`${call} cannot finish: ${stall}`)
        // Due times are rounded up to whole milliseconds.
        const dueMs = Math.floor(dueInMs)
        const isDue = dueMs <= leftMs && dueMs < Infinity
        if (!isDue && (leftMs === 0 || leftMs === Infinity)) {
          if (topicWork === undefined) return
        } else if (clock.nowMs() - (subscribersBusySinceMs ?? -Infinity) >= SUBSCRIBER_PATIENCE_MS) {
          clock.skip(isDue ? dueInMs : leftMs)
          leftMs -= isDue ? dueMs : leftMs
        }
      }
      if (clock.nowMs() >= deadlineMs) throw timeout()
    }
  }
}
