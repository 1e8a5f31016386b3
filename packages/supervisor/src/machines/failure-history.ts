/** This many failures of one replica are a crash loop. @internal */
export const CRASH_LOOP_FAILURES = 3
/** The failures of a crash loop lie within this time. */
export const CRASH_WINDOW_MS = 300_000
/** A crash loop is over after this time without a failure. The healer's longest backoff is shorter. */
export const RECOVERY_MS = 60_000
/** A replica that is not healthy again this long after a problem is a shortfall. */
export const SHORTFALL_MS = 30_000

/** The time is monotonic. */
export interface Crash {
  readonly atMs: number
  readonly cause: string
}

interface ReplicaHistory {
  /** The latest failures, the oldest first. */
  failuresMs: readonly number[]
  cause: string
  unhealthySinceMs: number | undefined
}

/**
 * Tells an outage from a deployment or a single crash. Only a problem starts a replica's clock, so a slow drain or start raises
 * nothing. The agent judges this itself, because an observer such as `doctor` sees only one moment.
 */
export class FailureHistory {
  failures = 0
  lastFailure: string | undefined
  /** The latest failure in each place. Unlike a crash loop, it outlasts a deployment. */
  readonly lastCrashes = new Map<number, Crash>()
  readonly #replicas = new Map<number, ReplicaHistory>()

  /** A deliberate kill is no sign of a crash loop. */
  onFailure(place: number, cause: string, nowMs: number, isDeliberate = false): void {
    this.failures++
    this.lastFailure = `replica ${place} failed: ${cause}`
    this.lastCrashes.set(place, { atMs: nowMs, cause })
    const replica = this.#noteProblem(place, cause, nowMs)
    if (!isDeliberate) replica.failuresMs = [...replica.failuresMs, nowMs].slice(-CRASH_LOOP_FAILURES)
  }

  /** The failures of the old version say nothing about the new version. */
  onDeployed(): void {
    this.#replicas.clear()
  }

  /** Call this after each change of the wanted copies, and periodically. Returns the program's problem, if it has one. */
  judge(
    copies: readonly {
      readonly place: number
      readonly isHealthy: boolean
      readonly problem: string | undefined
    }[],
    nowMs: number,
  ): string | undefined {
    for (const { place, problem } of copies)
      if (problem !== undefined) this.#noteProblem(place, problem, nowMs)
    for (const [place, replica] of this.#replicas) {
      const copy = copies.find(each => each.place === place)
      if (copy === undefined) this.#replicas.delete(place)
      else if (copy.isHealthy) replica.unhealthySinceMs = undefined
    }
    for (const [place, { failuresMs, cause, unhealthySinceMs = nowMs }] of this.#replicas) {
      const [firstMs = -Infinity, lastMs = -Infinity] = [
        failuresMs.at(-CRASH_LOOP_FAILURES),
        failuresMs.at(-1),
      ]
      if (nowMs - lastMs < RECOVERY_MS && lastMs - firstMs < CRASH_WINDOW_MS)
        return `replica ${place} is in a crash loop: ${cause}`
      if (nowMs - unhealthySinceMs >= SHORTFALL_MS) return `replica ${place} does not recover: ${cause}`
    }
    return undefined
  }

  #noteProblem(place: number, cause: string, nowMs: number): ReplicaHistory {
    const { failuresMs = [], unhealthySinceMs = nowMs } = this.#replicas.get(place) ?? {}
    const replica = { failuresMs, cause, unhealthySinceMs }
    this.#replicas.set(place, replica)
    return replica
  }
}
