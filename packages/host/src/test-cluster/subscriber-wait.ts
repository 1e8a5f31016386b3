import { deferred, orAborted, warnAloud, type Clock, type Endpoint, type Logger } from '@conclave/core'
import { surveyTopics, type TopicActivity } from '@conclave/recipes'

/** How long busy subscribers delay a jump in time, or a lenient wait. A handler may wait for a delayed task, or for the test. */
const MAX_PATIENCE_MS = 2_000

export interface SubscriberWaitOptions {
  readonly server: Endpoint
  /** Whether a wait fails at its timeout, instead of ending without the subscribers. */
  readonly isStrict: boolean
  readonly logger: Logger
}

/** Decides how long one call of a test cluster waits for the publishers and subscribers of its process. */
export class SubscriberWait {
  /** Names a publisher or subscriber that had work at the last survey. */
  busy: string | undefined
  readonly #clock: Clock
  readonly #options: SubscriberWaitOptions
  readonly #patienceMs: number
  #busySinceMs: number | undefined

  constructor(clock: Clock, options: SubscriberWaitOptions, timeoutMs: number) {
    this.#clock = clock
    this.#options = options
    this.#patienceMs = Math.min(MAX_PATIENCE_MS, timeoutMs / 4)
  }

  get mayJump(): boolean {
    return this.#clock.nowMs() - (this.#busySinceMs ?? -Infinity) >= this.#patienceMs
  }

  /** A task can publish, and a handler can add a task. So the queues must be idle between two equal surveys. */
  async surveyAround(areQueuesIdle: () => boolean, signal: AbortSignal | undefined): Promise<boolean> {
    const startMs = this.#clock.nowMs()
    const before = await this.#survey(signal)
    const wereIdle = areQueuesIdle()
    const after = wereIdle && before.busy === undefined ? await this.#survey(signal) : before
    this.busy = after.busy ?? (before.stamp === after.stamp ? undefined : 'the topics')
    this.#busySinceMs = this.busy === undefined ? undefined : (this.#busySinceMs ?? startMs)
    return wereIdle
  }

  /** Warns if the call may end although a subscriber is busy. */
  mayEnd(call: string): boolean {
    if (this.busy === undefined) return true
    if (this.#options.isStrict || !this.mayJump) return false
    const remedy = 'pass awaitSlowSubscribers to testCluster to wait longer'
    warnAloud(this.#options.logger, `${call} has stopped waiting for ${this.busy}; ${remedy}`)
    return true
  }

  /** A survey asks the server, which the test may have slowed down or stopped. */
  #survey(signal: AbortSignal | undefined): Promise<TopicActivity> {
    const { promise, resolve, reject } = deferred<TopicActivity>()
    const unanswered = { busy: this.busy ?? 'the topics', stamp: '' }
    const timer = this.#clock.setTimer(this.#patienceMs, () => resolve(unanswered))
    surveyTopics(this.#options.server).then(resolve, reject)
    return orAborted(promise, signal).finally(() => timer.cancel())
  }
}
