/** How long an instance is avoided after its first failure. Each further failure doubles this. */
const FIRST_PAUSE_MS = 1_000
const MAX_PAUSE_MS = 60_000

interface Entry {
  /** Failures since the last success. */
  readonly failures: number
  readonly avoidedUntilMs: number
  /** Half-open: one trial request goes to the instance, while other requests still avoid it briefly. */
  readonly isOnTrial: boolean
  /** The last failure brought no response. The next such failure may take long, so a quiet second proves nothing. */
  readonly isUnresponsive: boolean
  /** When an attempt to connect has last gone unanswered. */
  readonly unreachableAtMs?: number
}

/**
 * A circuit breaker per instance. A failed instance is avoided for a while, and then gets one trial request. Other
 * requests follow after a success, or after a second without a failure. For an unresponsive instance, they wait for the
 * end of the trial.
 */
export class FailureMemory {
  readonly #entries = new Map<string, Entry>()

  /** The instances that should get requests. Returns all instances if all have failed. */
  usable<Instance extends { readonly id: string }>(
    instances: readonly Instance[],
    nowMs: number,
  ): readonly Instance[] {
    if (this.#entries.size === 0) return instances
    const usable = instances.filter(({ id }) => !this.#isAvoided(this.#entries.get(id), nowMs))
    return usable.length > 0 ? usable : instances
  }

  /** Call this when the instance gets a request. */
  chosen(id: string, nowMs: number): void {
    const entry = this.#entries.get(id)
    if (entry === undefined || entry.isOnTrial || this.#isAvoided(entry, nowMs)) return
    this.#entries.set(id, { ...entry, avoidedUntilMs: nowMs + FIRST_PAUSE_MS, isOnTrial: true })
  }

  /**
   * Call this after `chosen`, for a request whose end will be known. If the instance is unresponsive and on trial, other requests
   * avoid it until the returned function is called, or for the longest pause.
   */
  holdTrial(id: string, nowMs: number): (() => void) | undefined {
    const entry = this.#entries.get(id)
    if (entry === undefined || !entry.isOnTrial || !entry.isUnresponsive) return undefined
    const held = { ...entry, avoidedUntilMs: nowMs + MAX_PAUSE_MS }
    this.#entries.set(id, held)
    return () => {
      // A trial without a result, such as a cancelled request, makes way for the next trial.
      if (this.#entries.get(id) === held)
        this.#entries.set(id, { ...entry, avoidedUntilMs: nowMs + FIRST_PAUSE_MS })
    }
  }

  succeeded(id: string): void {
    this.#entries.delete(id)
  }

  failed(id: string, nowMs: number, isUnresponsive: boolean = false): void {
    this.#forgetOld(nowMs)
    const entry = this.#entries.get(id)
    // These requests began before the first failure was known, so they do not count as further failures.
    if (this.#isAvoided(entry, nowMs) && entry?.isOnTrial === false) return
    const failures = (entry?.failures ?? 0) + 1
    const pauseMs = Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (failures - 1))
    this.#entries.set(id, {
      ...entry,
      failures,
      avoidedUntilMs: nowMs + pauseMs,
      isOnTrial: false,
      isUnresponsive,
    })
  }

  /** Call this after `failed`, if nothing has answered the attempt to connect. */
  foundUnreachable(id: string, nowMs: number): void {
    this.#entries.set(id, { ...this.#entries.get(id)!, unreachableAtMs: nowMs })
  }

  /** Whether the instance was found unreachable after this time, and has had no success since. */
  isUnreachableSince(id: string, sinceMs: number): boolean {
    return (this.#entries.get(id)?.unreachableAtMs ?? -Infinity) > sinceMs
  }

  #isAvoided(entry: Entry | undefined, nowMs: number): boolean {
    return entry !== undefined && entry.avoidedUntilMs > nowMs
  }

  /** Forgets instances that never get a success reported, for example because they no longer exist. */
  #forgetOld(nowMs: number): void {
    for (const [id, { avoidedUntilMs }] of this.#entries) {
      if (nowMs - avoidedUntilMs > MAX_PAUSE_MS) this.#entries.delete(id)
    }
  }
}
