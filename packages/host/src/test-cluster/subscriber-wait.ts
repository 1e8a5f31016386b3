import { deferred, orAborted, type Clock, type Endpoint } from '@conclave/core'
import { surveyTopics, type TopicActivity } from '@conclave/recipes'

/** How long busy subscribers delay a jump in time. A handler may wait for a delayed task, or for the test. */
const MAX_PATIENCE_MS = 2_000

/** Decides how long one call of a test cluster waits for the publishers and subscribers of its process. */
export class SubscriberWait {
  /** Names a publisher or subscriber that had work at the last survey. */
  busy: string | undefined
  readonly #clock: Clock
  readonly #server: Endpoint
  readonly #patienceMs: number
  #busySinceMs: number | undefined

  constructor(clock: Clock, server: Endpoint, timeoutMs: number) {
    this.#clock = clock
    this.#server = server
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

  /** A survey asks the server, which the test may have slowed down or stopped. */
  #survey(signal: AbortSignal | undefined): Promise<TopicActivity> {
    const { promise, resolve, reject } = deferred<TopicActivity>()
    const unanswered = { busy: this.busy ?? 'the topics', stamp: '' }
    const timer = this.#clock.setTimer(this.#patienceMs, () => resolve(unanswered))
    surveyTopics(this.#server).then(resolve, reject)
    return orAborted(promise, signal).finally(() => timer.cancel())
  }
}
