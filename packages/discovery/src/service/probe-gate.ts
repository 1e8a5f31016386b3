import { Backoff, deferred, orAborted, type Platform, type Timer } from '@conclave/core'

/** The probes find a leader that learns of its term after its callers, or whose port comes back. */
export const RETRY_DELAYS = { baseMs: 20, maxMs: 1_000 }

/** While no probe is turned away, twice as many calls follow at this interval. A slow handler thus holds nobody up for long. */
const RAMP_INTERVAL_MS = 25

/**
 * Holds back the calls to one leader after it has turned a call away. One waiting call at a time goes ahead as a probe, and
 * an answer to a probe releases all others.
 */
export class ProbeGate {
  /** Why the gate is closed, or `undefined` while it is open. */
  obstacle: string | undefined
  readonly #platform: Pick<Platform, 'clock' | 'random'>
  readonly #backoff: Backoff
  /** Oldest first. */
  readonly #waiters = new Set<() => void>()
  #round = 0
  /** How many calls may go ahead without waiting. */
  #permits = 0
  #nextPermits = 1
  #timer: Timer | undefined

  constructor(platform: Pick<Platform, 'clock' | 'random'>) {
    this.#platform = platform
    this.#backoff = new Backoff(platform.random, RETRY_DELAYS)
  }

  /** Changes with each refusal that counts. The result of an attempt from an earlier round is out of date. */
  get round(): number {
    return this.#round
  }

  /** Returns `undefined` if the call may go ahead at once. */
  pass(signal: AbortSignal | undefined): Promise<void> | undefined {
    if (this.obstacle === undefined) return undefined
    if (this.#permits > 0) {
      this.#permits--
      return undefined
    }
    const { promise, resolve } = deferred()
    this.#waiters.add(resolve)
    this.#timer ??= this.#platform.clock.setTimer(RAMP_INTERVAL_MS, () => this.#grantPermits())
    return orAborted(promise, signal).finally(() => {
      this.#waiters.delete(resolve)
    })
  }

  onTurnedAway(round: number, obstacle: string, delayMs?: number): void {
    if (round !== this.#round) return
    this.#round++
    this.obstacle = obstacle
    this.#permits = 0
    this.#nextPermits = 1
    this.#timer?.cancel()
    this.#timer = this.#platform.clock.setTimer(delayMs ?? this.#backoff.nextDelayMs(), () =>
      this.#grantPermits(),
    )
  }

  onAnswered(round: number): void {
    if (round === this.#round && this.obstacle !== undefined) this.open()
  }

  open(): void {
    this.#round++
    this.obstacle = undefined
    this.#timer?.cancel()
    this.#timer = undefined
    for (const release of this.#waiters) release()
    this.#waiters.clear()
  }

  #grantPermits(): void {
    this.#timer = undefined
    this.#permits = this.#nextPermits
    this.#nextPermits *= 2
    for (const release of this.#waiters) {
      if (this.#permits === 0) break
      this.#permits--
      this.#waiters.delete(release)
      release()
    }
    if (this.#waiters.size > 0)
      this.#timer = this.#platform.clock.setTimer(RAMP_INTERVAL_MS, () => this.#grantPermits())
  }
}
