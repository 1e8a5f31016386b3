import { messageOf, type Clock } from '@conclave/core'
import type { NodeReport } from '../members/node-report.ts'

/** What a node reports about the cluster's store and its `valueStore`. */
export class StoreMeter {
  /** The URL of the cluster's store. */
  location: string | undefined
  /** Why this node does not lead. */
  refusal: string | undefined
  /** What the present term waits for. Other requests may succeed meanwhile. */
  termTrouble: string | undefined
  readonly #clock: Clock
  /** Oldest first. A network drive that is gone often hangs instead of failing. */
  readonly #inFlight = new Set<{ readonly startMs: number }>()
  #requests = 0
  #failures = 0
  #lastFailure: string | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** A request whose `signal` has aborted is no failure of the store. */
  async watch<T>(send: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const request = { startMs: this.#clock.nowMs() }
    this.#requests++
    this.#inFlight.add(request)
    try {
      const answer = await send()
      this.#lastFailure = undefined
      return answer
    } catch (error) {
      if (signal?.aborted === true) throw error
      this.#failures++
      this.#lastFailure = messageOf(error)
      throw error
    } finally {
      this.#inFlight.delete(request)
    }
  }

  /** The cluster has another store, or none. */
  forgetFailure(): void {
    this.#lastFailure = undefined
  }

  report(): NonNullable<NodeReport['store']> {
    const [oldest] = this.#inFlight
    return {
      requests: this.#requests,
      failures: this.#failures,
      oldestRequestMs: oldest === undefined ? 0 : Math.round(this.#clock.nowMs() - oldest.startMs),
      location: this.location,
      trouble: this.refusal ?? this.termTrouble ?? this.#lastFailure,
      refusesToLead: this.refusal === undefined ? undefined : true,
    }
  }
}
