/** When the results of health checks remove an instance, and when they restore it. */
export interface HealthThresholds {
  /** Failures in a row that remove the instance. Default 3. */
  readonly failuresToRemove?: number | undefined
  /**
   * Consecutive successes that restore the instance. Each earlier removal within 10 minutes doubles the number. Default
   * 2.
   */
  readonly successesToRestore?: number | undefined
}

export const DEFAULT_FAILURES_TO_REMOVE = 3

const FLAPPING_WINDOW_MS = 10 * 60_000

/** With the default interval and thresholds, an instance that flaps stays away for at most 5 minutes. */
const MAX_DOUBLINGS = 5

/**
 * Decides from the results of checks whether an instance is healthy. A single failure changes nothing. An
 * instance that fails again and again must pass more checks each time before it returns.
 */
export class HealthMachine {
  readonly #failuresToRemove: number
  readonly #successesToRestore: number
  #isHealthy = false
  /** The number of results in a row that contradict the present state. */
  #contrary = 0
  /** How many contrary results change the state. A new instance has never failed, so it needs only one success. */
  #needed = 1
  #removedAtMs: readonly number[] = []

  constructor({
    failuresToRemove = DEFAULT_FAILURES_TO_REMOVE,
    successesToRestore = 2,
  }: HealthThresholds = {}) {
    this.#failuresToRemove = failuresToRemove
    this.#successesToRestore = successesToRestore
  }

  /** Takes the result of a check. Returns whether the instance is healthy now. */
  step({ hasPassed, nowMs }: { readonly hasPassed: boolean; readonly nowMs: number }): boolean {
    this.#contrary = hasPassed === this.#isHealthy ? 0 : this.#contrary + 1
    if (this.#contrary < this.#needed) return this.#isHealthy
    this.#contrary = 0
    this.#isHealthy = hasPassed
    this.#needed = hasPassed ? this.#failuresToRemove : this.#successesToReturn(nowMs)
    return hasPassed
  }

  #successesToReturn(nowMs: number): number {
    const earlier = this.#removedAtMs.filter(atMs => nowMs - atMs < FLAPPING_WINDOW_MS)
    this.#removedAtMs = [...earlier, nowMs]
    return this.#successesToRestore * 2 ** Math.min(MAX_DOUBLINGS, earlier.length)
  }
}
