import type { Clock, Timer } from '@conclave/core'
import { CUT_OFF_TIMEOUTS } from '../../base/members/presence.ts'
import type { NodeSession } from '../../run/session-permits.ts'

const LOOKS_PER_TIMEOUT = 4

export interface CutOffPorts {
  readonly clock: Clock
  readonly session: NodeSession
  /** Whether the worker has tasks, but no link to a leader. */
  readonly isStranded: () => boolean
  /** Asks the servers for the fencing token of the present leader. */
  readonly officeToken: () => Promise<bigint | undefined>
  /** Called repeatedly while the worker is cut off. */
  readonly onCutOff: () => void
}

/**
 * Tells a worker that a leader may soon give its exclusive tasks to others: its session may expire, or one leader has not
 * reached it for `CUT_OFF_TIMEOUTS`. The time without any leader does not count. `WorkerLinks` has the leader's side.
 */
export class CutOffWatch {
  readonly #ports: CutOffPorts
  readonly #unsubscribe: () => void
  /** The client's own deadline falls for a moment when a lock begins to prove the session. */
  #safeUntilMs = -Infinity
  #unlinked: { readonly token: bigint; readonly sinceMs: number } | undefined
  #timer: Timer | undefined

  constructor(ports: CutOffPorts) {
    this.#ports = ports
    this.#unsubscribe = ports.session.onExpired(ports.onCutOff)
    this.#look()
  }

  /** After this time, `onCutOff` is called unless the worker gets news. */
  get leftMs(): number {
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
    this.#unsubscribe()
  }

  #look(): void {
    const { clock, session, isStranded, onCutOff } = this.#ports
    const nowMs = clock.nowMs()
    this.#safeUntilMs = Math.max(this.#safeUntilMs, nowMs + session.leftMs())
    const leftMs = this.#safeUntilMs - nowMs
    const delayMs = Math.min(session.timeoutMs() / LOOKS_PER_TIMEOUT, leftMs > 0 ? leftMs : Infinity)
    this.#timer = clock.setTimer(Math.ceil(delayMs), () => this.#look(), { unref: true })
    if (leftMs <= 0) onCutOff()
    // Without an answer from the servers, the session's deadline decides.
    else if (isStranded()) this.#checkLeader().catch(() => {})
  }

  async #checkLeader(): Promise<void> {
    const { clock, session, officeToken, isStranded, onCutOff } = this.#ports
    const token = await officeToken()
    if (token === undefined || !isStranded()) return void (this.#unlinked = undefined)
    if (this.#unlinked?.token !== token) this.#unlinked = { token, sinceMs: clock.nowMs() }
    if (clock.nowMs() - this.#unlinked.sinceMs >= CUT_OFF_TIMEOUTS * session.timeoutMs()) onCutOff()
  }
}
