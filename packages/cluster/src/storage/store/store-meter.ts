import { messageOf, type Clock } from '@conclave/core'
import type { NodeReport } from '../../base/members/node-report.ts'

/** A failed read of a value is reported for this long. A reader that still needs the value asks again sooner. */
const VALUE_TROUBLE_MS = 15_000

/** What a node reports about the cluster's store and its `valueStore`. */
export class StoreMeter {
  /** The URL of the cluster's store. */
  location: string | undefined
  /** Why this node does not lead. */
  refusal: string | undefined
  /** Why a request of the current term fails or hangs. Other requests may succeed meanwhile. */
  #termTrouble: string | undefined
  /** The pages that the present term cannot read, although the store answers. */
  unreadablePages: readonly string[] = []
  onTrouble: (() => void) | undefined
  #valueTrouble: { readonly name: string; readonly reason: string; readonly untilMs: number } | undefined
  readonly #clock: Clock
  /**
   * The requests in flight, oldest first. The report has the greatest age, because a lost drive often hangs without an
   * error.
   */
  readonly #inFlight = new Set<{ readonly startMs: number }>()
  #requests = 0
  #failures = 0
  #lastFailure: string | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  noteTerm(trouble: string | undefined, unreadablePages: readonly string[]): void {
    this.#termTrouble = trouble
    this.unreadablePages = unreadablePages
    if (trouble !== undefined || unreadablePages.length > 0) this.onTrouble?.()
  }

  /** Notes a read of a large value. The success of other requests does not hide its failure. */
  noteValue(name: string, reason: string | undefined): void {
    if (reason !== undefined)
      this.#valueTrouble = { name, reason, untilMs: this.#clock.nowMs() + VALUE_TROUBLE_MS }
    else if (this.#valueTrouble?.name === name) this.#valueTrouble = undefined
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
      this.onTrouble?.()
      throw error
    } finally {
      this.#inFlight.delete(request)
    }
  }

  /** Call this when the store works again, or the cluster has another store. */
  forgetFailure(): void {
    this.#lastFailure = undefined
  }

  report(): NonNullable<NodeReport['store']> {
    const [oldest] = this.#inFlight
    const { name, reason, untilMs = -Infinity } = this.#valueTrouble ?? {}
    const valueTrouble = this.#clock.nowMs() < untilMs ? `${reason}, at ${name}` : undefined
    return {
      requests: this.#requests,
      failures: this.#failures,
      oldestRequestMs: oldest === undefined ? 0 : Math.round(this.#clock.nowMs() - oldest.startMs),
      location: this.location,
      trouble: this.refusal ?? this.#termTrouble ?? valueTrouble ?? this.#lastFailure,
      refusesToLead: this.refusal === undefined ? undefined : true,
    }
  }
}
