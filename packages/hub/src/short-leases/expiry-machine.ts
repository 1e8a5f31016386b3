import { assert, type Machine } from '@conclave/core'
import { SHORT_LEASE_MS, SHORT_LEASE_RENEWAL_MS } from '@conclave/protocol'

/** What the hub has learned. */
export type ExpiryEvent =
  /** A read has returned this version of a heartbeat. */
  | { readonly type: 'seen'; readonly name: string; readonly version: number; readonly sessionId: bigint }
  | { readonly type: 'gone'; readonly name: string }
  /** The result of `delete`. Only a reply of the servers confirms it. */
  | {
      readonly type: 'deleted'
      readonly name: string
      readonly sessionId: bigint
      readonly isConfirmed: boolean
    }
  /** A write of this hub has succeeded after this time. */
  | { readonly type: 'probed'; readonly tookMs: number }
  /** `isConnected`: a request would be sent at once. */
  | { readonly type: 'wake'; readonly hasQuorum: boolean; readonly isConnected: boolean }

/** What the shell must do. */
export type ExpiryEffect =
  | { readonly type: 'delete'; readonly name: string; readonly version: number; readonly sessionId: bigint }
  | { readonly type: 'closeSession'; readonly sessionId: bigint }

const TICK_MS = 100
/** The most time that counts between two events, so that a hub that was paused closes no crowd. */
const MAX_STEP_MS = 500
/** A slower write, or a longer stall of the hub, shows overload. Healthy clients may then be unable to renew. */
export const OVERLOAD_MS = 1_000
/** How long the hub deletes nothing after its start, an outage or overload. The clients reconnect and renew meanwhile. */
export const HOLD_OFF_MS = 10_000

/** The times are those of `#countedMs`. */
interface Heartbeat {
  readonly version: number
  readonly sessionId: bigint
  /** When the hub first saw this version. */
  readonly seenMs: number
  /** `Infinity` while a delete is in flight. */
  dueMs: number
}

/**
 * Decides when a hub ends a session whose heartbeat has stopped. A confirmed delete of the timed version proves that the
 * client's lease is over. See docs/state-machines/short-lease.md.
 */
export class ExpiryMachine implements Machine<ExpiryEvent, ExpiryEffect> {
  readonly #heartbeats = new Map<string, Heartbeat>()
  /** A clock that never runs faster than the real one, and skips the hub's pauses. */
  #countedMs = 0
  #steppedMs: number
  #tickedMs: number
  #holdOffUntilMs: number

  constructor(nowMs: number) {
    this.#steppedMs = this.#tickedMs = nowMs
    this.#holdOffUntilMs = nowMs + HOLD_OFF_MS
  }

  get wakeAtMs(): number | undefined {
    return this.#heartbeats.size === 0 ? undefined : this.#tickedMs + TICK_MS
  }

  step(event: ExpiryEvent & { readonly nowMs: number }): readonly ExpiryEffect[] {
    const { nowMs } = event
    this.#countedMs += Math.min(nowMs - this.#steppedMs, MAX_STEP_MS)
    this.#steppedMs = nowMs
    if (this.#heartbeats.size === 0) this.#tickedMs = nowMs
    switch (event.type) {
      case 'seen':
        this.#onSeen(event)
        return []
      case 'gone':
        this.#heartbeats.delete(event.name)
        return []
      case 'deleted': {
        if (event.isConfirmed) return [{ type: 'closeSession', sessionId: event.sessionId }]
        const heartbeat = this.#heartbeats.get(event.name)
        if (heartbeat?.dueMs === Infinity) heartbeat.dueMs = this.#countedMs + SHORT_LEASE_MS
        return []
      }
      case 'probed':
        if (event.tookMs > OVERLOAD_MS) this.#holdOffUntilMs = nowMs + HOLD_OFF_MS
        return []
      case 'wake':
        if (!event.hasQuorum || nowMs - this.#tickedMs > OVERLOAD_MS)
          this.#holdOffUntilMs = nowMs + HOLD_OFF_MS
        this.#tickedMs = nowMs
        // A delete that waited for a connection would arrive just after an outage, before the renewals.
        return event.isConnected && nowMs >= this.#holdOffUntilMs ? this.#deleteDue() : []
    }
  }

  #onSeen({ name, version, sessionId }: ExpiryEvent & { type: 'seen' }): void {
    const known = this.#heartbeats.get(name)
    const previous = known?.sessionId === sessionId ? known : undefined
    if (previous?.version === version) return
    const seenMs = this.#countedMs
    // The client lets a write add at most one interval. So a version that an election has hidden gets no new lease.
    const limitMs = previous?.version === version - 1 ? previous.seenMs + SHORT_LEASE_RENEWAL_MS : Infinity
    const dueMs = Math.min(seenMs, limitMs) + SHORT_LEASE_MS
    this.#heartbeats.set(name, { version, sessionId, seenMs, dueMs })
  }

  #deleteDue(): readonly ExpiryEffect[] {
    const effects: ExpiryEffect[] = []
    for (const [name, heartbeat] of this.#heartbeats) {
      if (this.#countedMs < heartbeat.dueMs) continue
      heartbeat.dueMs = Infinity
      effects.push({ type: 'delete', name, version: heartbeat.version, sessionId: heartbeat.sessionId })
    }
    return effects
  }

  validate(): void {
    for (const { seenMs } of this.#heartbeats.values())
      assert(seenMs <= this.#countedMs, 'no version is seen in the future')
  }

  inspect(): { readonly heartbeats: number; readonly holdOffUntilMs: number } {
    return { heartbeats: this.#heartbeats.size, holdOffUntilMs: this.#holdOffUntilMs }
  }
}
