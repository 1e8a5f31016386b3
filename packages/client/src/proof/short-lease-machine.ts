import { assert, type Machine } from '@conclave/core'
import { SHORT_LEASE_MS, SHORT_LEASE_RENEWAL_MS } from '@conclave/protocol'

/** What happened on the connection. */
export type ShortLeaseEvent =
  /** `isWanted`: somebody holds or awaits a right on an ensemble. `isPaused`: the process hangs, so it must lose its session. */
  | { readonly type: 'wanted'; readonly isWanted: boolean; readonly isPaused: boolean }
  /** The reply to `readSettings`. `permits` is 0 if no hub offers short leases. */
  | { readonly type: 'offered'; readonly permits: number }
  /** The reply to `list`: the numbers of the permits that other sessions have. */
  | { readonly type: 'listed'; readonly taken: readonly number[] }
  /** `create` or `renew` has been committed. */
  | { readonly type: 'succeeded' }
  /** The server has definitely not applied `create`. `isTaken`: another session was faster. */
  | { readonly type: 'refused'; readonly isTaken: boolean }
  /** `renew` has found no heartbeat. */
  | { readonly type: 'missing' }
  /** Any other reply to `create` or `renew`. The write may have been applied. */
  | { readonly type: 'failed' }
  | { readonly type: 'wake' }

export type ShortLeaseRequest =
  | { readonly type: 'readSettings' | 'list' | 'renew' | 'closeSession' }
  /** Creates the heartbeat and the permit with this number in one transaction. */
  | { readonly type: 'create'; readonly permit: number }

/** What the shell must do. */
export type ShortLeaseEffect =
  | ShortLeaseRequest
  /** Store the new start of the lease for the whole session. `undefined`: the session has no short lease. */
  | { readonly type: 'store'; readonly startMs: number | undefined }

export interface ShortLeaseMachineOptions {
  /** What the session's earlier connections have stored. With a value, the heartbeat may exist. */
  readonly startMs: number | undefined
  /** Whether an earlier connection has sent `closeSession`. It may still arrive, so the lease must never be renewed. */
  readonly isClosing: boolean
  /** A number from 0 to below 1 that chooses among the free permits. */
  readonly choice: number
}

/**
 * Keeps the short lease of a session on one connection. Hubs may close the session `SHORT_LEASE_MS` after the stored start.
 * A lost reply ends the connection, and the next machine continues from that start. See docs/state-machines/short-lease.md.
 */
export class ShortLeaseMachine implements Machine<ShortLeaseEvent, ShortLeaseEffect> {
  readonly #choice: number
  #phase: 'idle' | 'asking' | 'creating' | 'renewing' | 'declined' | 'closing'
  #isPaused = false
  #mustClose: boolean
  #permits = 0
  #startMs: number | undefined
  /** When the client sent its last successful write, or an earlier time. */
  #previousMs: number
  /** When the client sent the write in flight. */
  #sentMs: number | undefined
  #renewAtMs: number

  constructor({ startMs, isClosing, choice }: ShortLeaseMachineOptions) {
    this.#choice = choice
    this.#phase = isClosing ? 'closing' : startMs === undefined ? 'idle' : 'renewing'
    this.#mustClose = isClosing
    this.#startMs = startMs
    this.#previousMs = startMs ?? -Infinity
    this.#renewAtMs = this.#previousMs + SHORT_LEASE_RENEWAL_MS
  }

  get wakeAtMs(): number | undefined {
    const canRenew = this.#phase === 'renewing' && this.#sentMs === undefined && !this.#isPaused
    return canRenew ? this.#renewAtMs : undefined
  }

  step(event: ShortLeaseEvent & { readonly nowMs: number }): readonly ShortLeaseEffect[] {
    if (this.#mustClose) {
      this.#mustClose = false
      return [{ type: 'closeSession' }]
    }
    const effects = this.#handle(event)
    if (event.nowMs < (this.wakeAtMs ?? Infinity)) return effects
    this.#sentMs = event.nowMs
    return [...effects, { type: 'renew' }]
  }

  #handle(event: ShortLeaseEvent & { readonly nowMs: number }): readonly ShortLeaseEffect[] {
    const { nowMs } = event
    switch (event.type) {
      case 'wanted':
        this.#isPaused = event.isPaused
        if (this.#phase !== 'idle' || !event.isWanted || event.isPaused) return []
        this.#phase = 'asking'
        return [{ type: 'readSettings' }]
      case 'offered':
        this.#permits = event.permits
        return event.permits === 0 ? this.#decline() : [{ type: 'list' }]
      case 'listed':
        return this.#create(event.taken, nowMs)
      case 'refused':
        assert(this.#phase === 'creating', 'only a create can be refused')
        this.#phase = 'asking'
        this.#sentMs = undefined
        return [this.#store(undefined), ...(event.isTaken ? [{ type: 'list' } as const] : this.#decline())]
      case 'succeeded': {
        const sentMs = this.#finish()
        // A hub relies on this limit when it sees a version late, as after an election.
        const startMs = Math.min(sentMs, this.#previousMs + SHORT_LEASE_RENEWAL_MS)
        this.#previousMs = sentMs
        this.#renewAtMs = startMs + SHORT_LEASE_RENEWAL_MS
        return [this.#store(startMs)]
      }
      case 'missing':
      case 'failed':
        this.#finish()
        this.#renewAtMs = nowMs + SHORT_LEASE_RENEWAL_MS
        // Only a new session can get another heartbeat. The close waits for the deadline, so that the holders have stopped.
        if (event.type === 'failed' || nowMs < this.#startMs! + SHORT_LEASE_MS) return []
        this.#phase = 'closing'
        return [{ type: 'closeSession' }]
      case 'wake':
        return []
    }
  }

  #create(taken: readonly number[], nowMs: number): readonly ShortLeaseEffect[] {
    const isTaken = new Set(taken.filter(permit => permit < this.#permits))
    if (isTaken.size === this.#permits) return this.#decline()
    let permit = Math.floor(this.#choice * (this.#permits - isTaken.size))
    for (const other of [...isTaken].sort((a, b) => a - b)) if (other <= permit) permit++
    this.#phase = 'creating'
    this.#sentMs = this.#previousMs = nowMs
    return [this.#store(nowMs), { type: 'create', permit }]
  }

  #decline(): readonly ShortLeaseEffect[] {
    this.#phase = 'declined'
    return []
  }

  /** Returns when the client sent the answered write. */
  #finish(): number {
    const sentMs = this.#sentMs
    assert(sentMs !== undefined, 'a reply needs a request')
    this.#sentMs = undefined
    this.#phase = 'renewing'
    return sentMs
  }

  #store(startMs: number | undefined): ShortLeaseEffect {
    this.#startMs = startMs
    return { type: 'store', startMs }
  }

  validate(): void {
    const mayExist = ['creating', 'renewing', 'closing'].includes(this.#phase)
    assert(
      mayExist === (this.#startMs !== undefined),
      'the short deadline applies while a heartbeat may exist',
    )
  }

  inspect(): { readonly phase: string; readonly startMs: number | undefined } {
    return { phase: this.#phase, startMs: this.#startMs }
  }
}
