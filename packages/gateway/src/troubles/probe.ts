import type { Clock } from '@conclave/core'

/** An older result would mislead. Prometheus scrapes more often than this. */
const MAX_AGE_MS = 300_000

/** The latest result of an expensive read. The read happens only on demand. */
export class Probe<Result> {
  readonly #clock: Clock
  readonly #restAfter: (readMs: number) => number
  readonly #read: () => Promise<Result>
  #last: { readonly result: Result; readonly atMs: number } | undefined
  #restsUntilMs = -Infinity
  #resets = 0

  constructor(clock: Clock, restAfter: (readMs: number) => number, read: () => Promise<Result>) {
    this.#clock = clock
    this.#restAfter = restAfter
    this.#read = read
  }

  get result(): Result | undefined {
    const last = this.#last
    return last !== undefined && this.#clock.nowMs() - last.atMs < MAX_AGE_MS ? last.result : undefined
  }

  /** Reads again, unless a read is in flight or the probe rests. Never rejects: a failed read leaves no result. */
  async refresh(): Promise<void> {
    const startMs = this.#clock.nowMs()
    if (startMs < this.#restsUntilMs) return
    this.#restsUntilMs = Infinity
    const resets = this.#resets
    const result = await this.#read().catch(() => undefined)
    if (resets !== this.#resets) return
    const atMs = this.#clock.nowMs()
    this.#last = result === undefined ? undefined : { result, atMs }
    this.#restsUntilMs = atMs + this.#restAfter(atMs - startMs)
  }

  /** Forgets the result and the read in flight, because they are out of date. */
  reset(): void {
    this.#resets++
    this.#last = undefined
    this.#restsUntilMs = -Infinity
  }
}
