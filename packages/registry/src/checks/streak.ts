import type { CatalogCheck, CheckStatus, CheckThresholds } from '@conclave/discovery'

/** Counts the successes or the failures of a check in a row. As in Consul, a warning is a success. */
export class Streak {
  readonly #thresholds: CheckThresholds
  #isFailing = false
  #length = 0

  constructor(thresholds: CheckThresholds = {}) {
    this.#thresholds = thresholds
  }

  /** Takes a result, and returns the status to store, or `undefined` below the threshold. */
  add(result: CheckStatus, stored: Pick<CatalogCheck, 'status' | 'output'>): CheckStatus | undefined {
    const {
      successesBeforePassing = 1,
      failuresBeforeWarning = Infinity,
      failuresBeforeCritical = 1,
    } = this.#thresholds
    const isFailing = result === 'critical'
    this.#length = isFailing === this.#isFailing ? this.#length + 1 : 1
    this.#isFailing = isFailing
    // Only a check that no process has run lacks an output. A process that takes a check over must count first.
    if (stored.output === '') return result
    if (!isFailing) return this.#length >= successesBeforePassing ? result : undefined
    // A warning would give traffic to an instance that has none.
    if (this.#length >= failuresBeforeCritical || stored.status === 'critical') return result
    return this.#length >= failuresBeforeWarning ? 'warning' : undefined
  }

  /** Another process runs the check, so the results here are no longer in a row. */
  reset(): void {
    this.#length = 0
  }
}
