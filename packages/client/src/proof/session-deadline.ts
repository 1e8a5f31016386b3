import type { Clock, Timer } from '@conclave/core'
import { SHORT_LEASE_MS, SHORT_LEASE_RENEWAL_MS } from '@conclave/protocol'
import type { Proof } from './prover.ts'
import type { ShortLease } from './short-lease-keeper.ts'
import { Suspensions } from './suspensions.ts'

/** Timers do not count the time of a suspension. This is how soon after it the users of the proof are called. */
const LOOK_MS = 500

/** A lease ends before `sessionDeadlineMs` by this fraction of the session timeout, or of a shorter limit. @internal */
export const LEASE_MARGIN_PART = 0.1

/** What the deadline needs of an established connection. */
interface Answering {
  /** When the client sent the last answered request. */
  readonly answeredMs: number
}

/** Knows until when a session is safe from expiry, across its connections. */
export class SessionDeadline {
  /** That of the present session, if the client has the option `shortLease`. */
  shortLease: ShortLease | undefined
  readonly #clock: Clock
  readonly #suspensions: Suspensions
  /** One callback for each user of the proof. */
  readonly #users = new Set<() => void>()
  #timeoutMs = 0
  #connection: Answering | undefined
  #proof: Proof | undefined
  /** The values of earlier connections. */
  #answeredMs = 0
  #provenMs = -Infinity
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#suspensions = new Suspensions(clock)
  }

  /** See `ZooKeeper.sessionDeadlineMs`. */
  get deadlineMs(): number {
    const sinceMs = this.#users.size === 0 ? this.#lastAnsweredMs : this.#lastProvenMs
    const expiryMs = sinceMs + this.#timeoutMs - this.#suspensions.since(sinceMs)
    const startMs = this.shortLease?.startMs
    if (startMs === undefined) return expiryMs
    // The start can derive from a write that was sent one interval earlier, and a suspension since then counts.
    const closeMs = startMs + SHORT_LEASE_MS - this.#suspensions.since(startMs - SHORT_LEASE_RENEWAL_MS)
    // A short lease has a smaller margin. The expiry keeps its whole margin, because it covers the drift of a longer time.
    return Math.min(closeMs, expiryMs - LEASE_MARGIN_PART * Math.max(0, this.#timeoutMs - SHORT_LEASE_MS))
  }

  get #lastAnsweredMs(): number {
    return this.#connection?.answeredMs ?? this.#answeredMs
  }

  get #lastProvenMs(): number {
    if (this.#proof?.isStandalone === true) return this.#lastAnsweredMs
    return Math.max(this.#provenMs, this.#proof?.provenMs ?? -Infinity)
  }

  /** See `ZooKeeper.proveSession`. */
  prove(onChange: () => void): () => void {
    // Wrap the callback, because two users may share one.
    const user = (): void => onChange()
    this.#users.add(user)
    if (this.#users.size === 1) {
      this.#suspensions.look()
      this.#lookLater()
      this.#tellProof()
    }
    return () => {
      if (!this.#users.delete(user) || this.#users.size > 0) return
      this.#timer?.cancel()
      this.#tellProof()
    }
  }

  /** The client is about to send a handshake. */
  onGreeting(): void {
    this.#suspensions.look()
  }

  /** A server has confirmed the session. */
  onEstablished(connection: Answering, timeoutMs: number): void {
    // An earlier proof is about the earlier timeout.
    this.#provenMs -= Math.max(0, timeoutMs - this.#timeoutMs)
    this.#timeoutMs = timeoutMs
    this.#connection = connection
  }

  /** The connection accepts requests. */
  onAdmitted(proof: Proof): void {
    this.#proof = proof
    if (this.#users.size === 0) return
    this.#tellProof()
    this.callUsers()
  }

  onDisconnected(): void {
    this.#provenMs = this.#lastProvenMs
    this.#answeredMs = this.#lastAnsweredMs
    this.#connection = this.#proof = undefined
  }

  callUsers(): void {
    for (const user of [...this.#users]) user()
  }

  close(): void {
    this.#users.clear()
    this.#timer?.cancel()
  }

  #tellProof(): void {
    if (this.#proof?.isStandalone === false) this.#proof.want(this.#users.size > 0)
  }

  #lookLater(): void {
    const sinceMs = this.#clock.nowMs()
    const look = (): void => {
      this.#lookLater()
      if (this.#suspensions.since(sinceMs) > 0) this.callUsers()
    }
    this.#timer = this.#clock.setTimer(LOOK_MS, look, { unref: true })
  }
}
