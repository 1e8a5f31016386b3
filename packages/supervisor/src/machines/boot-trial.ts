// An agent starts the folder on disk even if no restart has accepted it, because restarting the agents is one way to deploy.
// A host may also have rebooted between `ln` and `restart`, so that release stays on trial.

import { CRASH_LOOP_FAILURES, CRASH_WINDOW_MS } from './failure-history.ts'
import type { Release } from './release.ts'
import type { ReplicaView } from './replica-machine.ts'

export class BootTrial {
  readonly release: Release
  /** The last good release. */
  readonly fallback: Release
  #upSinceMs: number | undefined
  #failure: string | undefined
  readonly #failed = new Set<number>()

  constructor(release: Release, fallback: Release) {
    this.release = release
    this.fallback = fallback
  }

  get hasStarted(): boolean {
    return this.#upSinceMs !== undefined
  }

  /** Returns why the release must go: it has failed to start, or has entered a crash loop soon afterwards. */
  observe(replicas: Iterable<ReplicaView>, nowMs: number): string | undefined {
    if (nowMs - (this.#upSinceMs ?? nowMs) >= CRASH_WINDOW_MS) return this.#failure
    for (const { id, release, wasUp, ending, isKilledOnPurpose } of replicas) {
      if (release !== this.release) continue
      if (wasUp) this.#upSinceMs ??= nowMs
      if (ending?.problem === undefined || isKilledOnPurpose) continue
      this.#failed.add(id)
      if (!this.hasStarted || this.#failed.size >= CRASH_LOOP_FAILURES) this.#failure ??= ending.problem
    }
    return this.#failure
  }
}
