import { bucketOf, BUCKETS } from '../machines/latencies.ts'
import type { BackendEvent } from './messages.ts'

/** Each report wakes the agent's thread. An idle port sends none. */
export const COUNT_INTERVAL_MS = 250

/** Counts the responses of one replica, and reports them in batches. */
export class ResponseCounter {
  readonly #port: number
  readonly #onEvent: (event: BackendEvent) => void
  readonly #buckets = new Uint32Array(BUCKETS)
  #failures = 0
  #isScheduled = false

  constructor(port: number, onEvent: (event: BackendEvent) => void) {
    this.#port = port
    this.#onEvent = onEvent
  }

  /** `latencyMs` ends with the head of the response, because a stream may never end. */
  add(hasFailed: boolean, latencyMs: number): void {
    this.#buckets[bucketOf(latencyMs)]!++
    if (hasFailed) this.#failures++
    if (this.#isScheduled) return
    this.#isScheduled = true
    setTimeout(() => this.#report(), COUNT_INTERVAL_MS).unref()
  }

  #report(): void {
    const latencies = Object.fromEntries([...this.#buckets.entries()].filter(([, count]) => count > 0))
    const failures = this.#failures
    this.#buckets.fill(0)
    this.#failures = 0
    this.#isScheduled = false
    this.#onEvent({ type: 'answered', port: this.#port, failures, latencies })
  }
}
