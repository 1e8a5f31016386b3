// An agent starts the folder on disk even if no restart has accepted it, because restarting the agents is one way to deploy.
// A host may also have rebooted between `ln` and `restart`, so that release stays on trial.

import { CRASH_LOOP_FAILURES, CRASH_WINDOW_MS } from './failure-history.ts'
import type { Release } from './release.ts'
import type { ReplicaView } from './replica-machine.ts'

/** The healer's own backoff is never longer. A host does not wait out a longer `restart_delay` without a replica. */
const MAX_RETRY_DELAY_MS = 30_000

export class BootTrial {
  readonly release: Release
  /** The last good release. */
  readonly fallback: Release
  #upSinceMs: number | undefined
  #failure: string | undefined
  /** The IDs of the failed replicas of each place. */
  readonly #failed = new Map<number, Set<number>>()

  constructor(release: Release, fallback: Release) {
    this.release = release
    this.fallback = fallback
  }

  get hasStarted(): boolean {
    return this.#upSinceMs !== undefined
  }

  /** Returns why the release must go: it has entered a crash loop at or soon after its start, or no retry can help. */
  observe(replicas: Iterable<ReplicaView>, nowMs: number): string | undefined {
    if (nowMs - (this.#upSinceMs ?? nowMs) >= CRASH_WINDOW_MS) return this.#failure
    for (const { id, place, release, wasUp, ending, isKilledOnPurpose } of replicas) {
      if (release !== this.release) continue
      if (wasUp) this.#upSinceMs ??= nowMs
      if (ending?.problem === undefined || isKilledOnPurpose) continue
      const failed = (this.#failed.get(place) ?? new Set<number>()).add(id)
      this.#failed.set(place, failed)
      // Each retry of a hung start would leave the host without a replica for another start timeout.
      const isSlowToRetry = ending.hasTimedOut === true || (ending.restartDelayMs ?? 0) > MAX_RETRY_DELAY_MS
      const isFinal = ending.exit?.error !== undefined || isSlowToRetry
      if (failed.size >= CRASH_LOOP_FAILURES || (isFinal && !this.hasStarted))
        this.#failure ??= ending.problem
    }
    return this.#failure
  }
}
