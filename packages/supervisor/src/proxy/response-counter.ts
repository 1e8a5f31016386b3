import { bucketOf, BUCKETS } from '../machines/latencies.ts'
import type { BackendEvent } from './messages.ts'

/** Each report wakes the agent's thread. An idle port sends none. */
export const COUNT_INTERVAL_MS = 250

/** Counts the requests of one replica, and reports them in batches. */
export class ResponseCounter {
  readonly #port: number
  readonly #onEvent: (event: BackendEvent) => void
  readonly #buckets = new Uint32Array(BUCKETS)
  #failures = 0
  #shed = 0
  #unanswered = 0
  #late = { count: 0, failures: 0 }
  #isScheduled = false

  constructor(port: number, onEvent: (event: BackendEvent) => void) {
    this.#port = port
    this.#onEvent = onEvent
  }

  /** `latencyMs` ends with the head of the response, because a stream may never end. `isLate`: it has counted as unanswered. */
  add(hasFailed: boolean, latencyMs: number, isLate: boolean): void {
    this.#buckets[bucketOf(latencyMs)]!++
    if (hasFailed) this.#failures++
    if (isLate) this.#late.count++
    if (isLate && hasFailed) this.#late.failures++
    this.#schedule()
  }

  addShed(): void {
    this.#shed++
    this.#schedule()
  }

  addUnanswered(): void {
    this.#unanswered++
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    setTimeout(() => this.#report(), COUNT_INTERVAL_MS).unref()
  }

  #report(): void {
    const latencies = Object.fromEntries([...this.#buckets.entries()].filter(([, count]) => count > 0))
    const counts = {
      failures: this.#failures,
      shed: this.#shed,
      unanswered: this.#unanswered,
      late: this.#late,
    }
    this.#buckets.fill(0)
    this.#failures = this.#shed = this.#unanswered = 0
    this.#late = { count: 0, failures: 0 }
    this.#isScheduled = false
    this.#onEvent({ type: 'answered', port: this.#port, latencies, ...counts })
  }
}
