// A replica that fails at once always has the fewest pending requests, so it would attract the traffic. Each 5xx
// therefore counts as a pending request for a while. That alone is too weak under sparse traffic or slow responses, so
// a replica also skips some turns until its next success.

const MIN_PENALTY_MS = 1_000
/** The weight of one response in the moving average of the latency. */
const LATENCY_WEIGHT = 0.05
/** A replica that always fails gets at most one request in five. */
const SKIPPED_TURNS = 4
/** Exceeds every real load, so a replica that skips its turn is chosen only if all others are full or skip too. */
const SKIPPING_LOAD = 2 ** 32

/** How long a failure counts: a second, or twice the mean latency of all replicas' successes if that is longer. */
export class PenaltyDuration {
  #meanLatencyMs: number | undefined

  get ms(): number {
    return Math.max(MIN_PENALTY_MS, 2 * (this.#meanLatencyMs ?? 0))
  }

  onSuccess(latencyMs: number): void {
    const mean = this.#meanLatencyMs ?? latencyMs
    this.#meanLatencyMs = mean + LATENCY_WEIGHT * (latencyMs - mean)
  }
}

/** The recent failures of one replica. */
export class FailurePenalty {
  readonly #duration: PenaltyDuration
  readonly #maxFailures: number
  /** Oldest first. */
  readonly #failedAt: number[] = []
  #isFailing = false
  #turnsToSkip = 0

  constructor(duration: PenaltyDuration, maxFailures: number) {
    this.#duration = duration
    this.#maxFailures = maxFailures
  }

  /** The load that the balancer adds to the replica's pending requests. */
  loadAt(now: number): number {
    const failedAt = this.#failedAt
    while (failedAt.length > 0 && now - failedAt[0]! >= this.#duration.ms) failedAt.shift()
    return failedAt.length + (this.#turnsToSkip > 0 ? SKIPPING_LOAD : 0)
  }

  onFailure(now: number): void {
    if (this.#failedAt.push(now) > this.#maxFailures) this.#failedAt.shift()
    this.#isFailing = true
    this.#turnsToSkip = SKIPPED_TURNS
  }

  onSuccess(): void {
    this.#isFailing = false
    this.#turnsToSkip = 0
  }

  onPick(isChosen: boolean): void {
    if (!this.#isFailing) return
    this.#turnsToSkip = isChosen ? SKIPPED_TURNS : Math.max(0, this.#turnsToSkip - 1)
  }
}
