/** A worker's lease is short, so a silent connection is worth noticing soon. */
export const TICK_MS = 250
/**
 * The idle time before a ping. Frequent pings help only a client that can change to another hub. A worker
 * needs none, because it renews its lease.
 */
const IDLE_MS = { alone: 4_000, withPeers: 750 }
const DOUBT_MS = 1_000
const UNANSWERED_MS = 5_000
/** The hub ends a connection that is silent for this long. */
const FROZEN_MS = 20_000

/** Ends a connection after the verdict `frozen`. Its code keeps messages from blaming the hub. */
export const BLOCKED: Error = Object.assign(new Error('this process was blocked or suspended'), {
  code: 'ECANCELED',
})

/** `sent`: bytes have left, but none have arrived. */
export type Traffic = 'none' | 'sent' | 'heard'

/**
 * Decides when an application pings its hub, and when it gives the connection up. It adds up ticks, because a process that was
 * blocked must first read what has arrived meanwhile.
 */
export class Liveness {
  readonly #maxIdleMs: number
  #tickedAtMs: number
  #idleMs = 0
  /** Absent while no ping is open. */
  #unansweredMs: number | undefined

  /** All times are by the wall clock, which goes on while a machine is suspended. */
  constructor(wallMs: number, hasPeers: boolean) {
    this.#maxIdleMs = hasPeers ? IDLE_MS.withPeers : IDLE_MS.alone
    this.#tickedAtMs = wallMs
  }

  /** Whether the application should dial again, while it keeps this connection. */
  get isInDoubt(): boolean {
    return (this.#unansweredMs ?? 0) >= DOUBT_MS
  }

  isFrozen(wallMs: number): boolean {
    return this.#idleMs + wallMs - this.#tickedAtMs >= FROZEN_MS
  }

  tick(traffic: Traffic, wallMs: number): 'ping' | 'silent' | 'frozen' | undefined {
    if (this.isFrozen(wallMs)) return 'frozen'
    this.#tickedAtMs = wallMs
    if (traffic === 'heard') {
      this.#idleMs = 0
      return (this.#unansweredMs = undefined)
    }
    if (this.#unansweredMs !== undefined)
      return (this.#unansweredMs += TICK_MS) >= UNANSWERED_MS ? 'silent' : undefined
    if (traffic === 'none' && (this.#idleMs += TICK_MS) < this.#maxIdleMs) return undefined
    this.#unansweredMs = 0
    return 'ping'
  }
}
