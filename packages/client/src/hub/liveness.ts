/** Far below the idle limit of any proxy. */
const IDLE_MS = 4_000
const UNANSWERED_MS = 5_000
/** A hub with peers has a substitute, so its silence is worth noticing soon. */
const WITH_PEERS = { tickMs: 250, idleMs: 750, doubtMs: 1_000 }
const ALONE = { tickMs: 1_000, idleMs: IDLE_MS, doubtMs: Infinity }
/** After a freeze of this length, the connection has probably vanished. A new one is faster than finding that out. */
const FROZEN_MS = 10_000

/** `sent`: bytes have left, but none have arrived. */
export type Traffic = 'none' | 'sent' | 'heard'

/**
 * Decides when an application pings its hub, and when it gives the connection up. It adds up ticks, because a process that was
 * blocked must first read what has arrived meanwhile.
 */
export class Liveness {
  readonly #pace: typeof ALONE
  #tickedAtMs: number
  #idleMs = 0
  /** Absent while no ping is open. */
  #unansweredMs: number | undefined

  /** All times are by the wall clock, which goes on while a machine is suspended. */
  constructor(wallMs: number, hasPeers: boolean = false) {
    this.#tickedAtMs = wallMs
    this.#pace = hasPeers ? WITH_PEERS : ALONE
  }

  get tickMs(): number {
    return this.#pace.tickMs
  }

  /** Whether the application should look for another hub, while it keeps this connection. */
  get isInDoubt(): boolean {
    return (this.#unansweredMs ?? 0) >= this.#pace.doubtMs
  }

  tick(traffic: Traffic, wallMs: number): 'ping' | 'silent' | 'frozen' | undefined {
    const { tickMs, idleMs } = this.#pace
    if (wallMs - this.#tickedAtMs >= FROZEN_MS) return 'frozen'
    this.#tickedAtMs = wallMs
    if (traffic === 'heard') {
      this.#idleMs = 0
      return (this.#unansweredMs = undefined)
    }
    if (this.#unansweredMs !== undefined)
      return (this.#unansweredMs += tickMs) >= UNANSWERED_MS ? 'silent' : undefined
    if (traffic === 'none' && (this.#idleMs += tickMs) < idleMs) return undefined
    this.#unansweredMs = 0
    return 'ping'
  }
}
