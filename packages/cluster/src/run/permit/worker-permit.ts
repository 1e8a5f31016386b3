// The worker's side of "who may run a task?". One `WorkerPermit` combines the session, the `WorkerLease` and the link
// to the leader. `PermitRelay` copies it to each `ThreadPermit`, which is checked just before users' code starts.
// `stop-terms.ts` says when a running attempt must abort. See docs/state-machines/ownership.md.

import type { Clock, Timer } from '@conclave/core'
import { CUT_OFF_TIMEOUTS } from '../../base/members/presence.ts'
import { NO_LEASE, type StopTerms } from './stop-terms.ts'
import type { WorkerLease } from './worker-lease.ts'

const LOOKS_PER_TIMEOUT = 4

/** The session of a node. When it has expired, the leader gives the node's tasks to others. */
export interface NodeSession {
  timeoutMs(): number
  /** For how long the node may rely on the session. Not positive if it may have expired, or soon may. */
  leftMs(): number
  /** Returns a function that removes the listener. */
  onExpired(listener: () => void): () => void
}

export interface PermitPorts {
  readonly clock: Clock
  readonly session: NodeSession
  /** Present for the worker of a hub. */
  readonly lease: WorkerLease | undefined
  /** Whether the worker has tasks, but no link to a leader. */
  readonly isStranded: () => boolean
  /** Asks the servers for the fencing token of the present leader. */
  readonly officeToken: () => Promise<bigint | undefined>
  /** Called repeatedly while some attempts may have to stop. */
  readonly abort: (terms: StopTerms) => void
}

/**
 * Says for how long a worker may start and run tasks. The worker is cut off when its session may expire, or when one
 * leader has not reached it for `CUT_OFF_TIMEOUTS`. The time without any leader does not count.
 */
export class WorkerPermit {
  readonly #ports: PermitPorts
  #unsubscribe: (() => void) | undefined
  /** The client's own deadline falls for a moment when a lock begins to prove the session. */
  #safeUntilMs = -Infinity
  #unlinked: { readonly token: bigint; readonly sinceMs: number } | undefined
  #timer: Timer | undefined

  constructor(ports: PermitPorts) {
    this.#ports = ports
  }

  start(): void {
    const { session, lease, abort } = this.#ports
    this.#unsubscribe = session.onExpired(() => this.#cutOff())
    if (lease !== undefined) lease.onLapse = left => abort({ ...left, sessionLeftMs: Infinity })
    this.#look()
  }

  /** For how long tasks and steps may start. */
  get leftMs(): number {
    const { session, lease } = this.#ports
    return Math.min(session.leftMs(), lease?.leftMs ?? Infinity)
  }

  /** For how long exclusive attempts may continue. */
  get terms(): StopTerms {
    return { ...(this.#ports.lease?.left ?? NO_LEASE), sessionLeftMs: this.#cutOffInMs }
  }

  onExpired(listener: () => void): () => void {
    return this.#ports.session.onExpired(listener)
  }

  get #cutOffInMs(): number {
    const { clock, session, isStranded } = this.#ports
    const nowMs = clock.nowMs()
    const sinceMs = isStranded() ? (this.#unlinked?.sinceMs ?? Infinity) : Infinity
    const patienceMs = (CUT_OFF_TIMEOUTS + 2 / LOOKS_PER_TIMEOUT) * session.timeoutMs()
    return Math.min(Math.max(this.#safeUntilMs - nowMs, session.leftMs()), sinceMs + patienceMs - nowMs)
  }

  onLinked(): void {
    this.#unlinked = undefined
  }

  close(): void {
    this.#timer?.cancel()
    this.#unsubscribe?.()
    this.#ports.lease?.close()
  }

  #cutOff(): void {
    this.#ports.abort({ ...(this.#ports.lease?.left ?? NO_LEASE), sessionLeftMs: 0 })
  }

  #look(): void {
    const { clock, session, isStranded } = this.#ports
    const nowMs = clock.nowMs()
    this.#safeUntilMs = Math.max(this.#safeUntilMs, nowMs + session.leftMs())
    const leftMs = this.#safeUntilMs - nowMs
    const delayMs = Math.min(session.timeoutMs() / LOOKS_PER_TIMEOUT, leftMs > 0 ? leftMs : Infinity)
    this.#timer = clock.setTimer(Math.ceil(delayMs), () => this.#look(), { unref: true })
    if (leftMs <= 0) this.#cutOff()
    // Without an answer from the servers, the session's deadline decides.
    else if (isStranded()) this.#checkLeader().catch(() => {})
  }

  async #checkLeader(): Promise<void> {
    const { clock, session, officeToken, isStranded } = this.#ports
    const token = await officeToken()
    if (token === undefined || !isStranded()) return void (this.#unlinked = undefined)
    if (this.#unlinked?.token !== token) this.#unlinked = { token, sinceMs: clock.nowMs() }
    if (clock.nowMs() - this.#unlinked.sinceMs >= CUT_OFF_TIMEOUTS * session.timeoutMs()) this.#cutOff()
  }
}
