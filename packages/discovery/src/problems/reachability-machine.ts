// Decides which addresses of a service are unreachable. A call cannot show that: behind a firewall that drops packets, it times
// out exactly like a call to a slow handler. So a call without an answer only raises a suspicion, and TCP probes settle it.

import { formatEndpoint, type Endpoint } from '@conclave/core'
import type { ErrorIdentity, Failure } from './problem-record.ts'

/** An address gets its first probe when a call has had no answer for this time. */
export const SILENCE_MS = 1_000
export const PROBE_INTERVAL_MS = 2_000
export const MIN_OUTAGE_MS = 10_000
/** Servers expire a session up to one tick after its timeout. */
export const EXPIRY_MARGIN_MS = 3_000
/** A pause of this process fails one probe, and must not count as an outage. */
export const MIN_FAILED_PROBES = 3
export const MAX_SUSPECTS = 100

export interface Callee {
  readonly endpoint: Endpoint
  /** Absent for a call to the leader. */
  readonly instanceId?: string | undefined
}

export type ReachabilityEvent =
  | { readonly type: 'called'; readonly callee: Callee; readonly nowMs: number }
  | { readonly type: 'answered'; readonly callee: Callee }
  /** The answer says that its sender does not lead, so it may come from another process than the callee. */
  | { readonly type: 'declined'; readonly callee: Callee }
  /** `sessionTimeoutMs` is absent while no server can be reached. */
  | { readonly type: 'ticked'; readonly nowMs: number; readonly sessionTimeoutMs: number | undefined }
  /** `error` is absent if the address accepts connections, or is no longer listed. */
  | {
      readonly type: 'probed'
      readonly probe: Probe
      readonly error: ErrorIdentity | undefined
      readonly nowMs: number
    }

export interface Probe extends Callee {
  readonly type: 'probe'
  readonly wasDeclined: boolean
  readonly startedAtMs: number
  /** How long the address must fail before it is reported. */
  readonly outageMs: number
}

export type ReachabilityEffect = Probe | { readonly type: 'report'; readonly failures: readonly Failure[] }

interface Suspect {
  callee: Callee
  wasDeclined: boolean
  probeAtMs: number
  inFlight?: Probe | undefined
  failing?: { readonly sinceMs: number; readonly probes: number } | undefined
  reported?: ErrorIdentity | undefined
}

export class ReachabilityMachine {
  /** The addresses that have not answered since a call, by `host:port`. */
  readonly #suspects = new Map<string, Suspect>()

  /** An idle machine needs no ticks. */
  get isIdle(): boolean {
    return this.#suspects.size === 0
  }

  /** Whether a listed address has failed its last probe. */
  get hasDoubt(): boolean {
    return [...this.#suspects.values()].some(({ failing }) => failing !== undefined)
  }

  step(event: ReachabilityEvent): ReachabilityEffect[] {
    if (event.type === 'ticked') return this.#onTicked(event.nowMs, event.sessionTimeoutMs)
    const address = formatEndpoint((event.type === 'probed' ? event.probe : event.callee).endpoint)
    const suspect = this.#suspects.get(address)
    switch (event.type) {
      case 'called': {
        const { callee, nowMs } = event
        if (suspect === undefined && this.#suspects.size < MAX_SUSPECTS)
          this.#suspects.set(address, { callee, wasDeclined: false, probeAtMs: nowMs + SILENCE_MS })
        else if (suspect !== undefined && callee.instanceId !== undefined) suspect.callee = callee
        return []
      }
      case 'answered':
        return this.#clear(address)
      case 'declined':
        if (suspect !== undefined) suspect.wasDeclined = true
        return []
      case 'probed':
        if (suspect?.inFlight !== event.probe) return []
        if (event.error === undefined) return this.#clear(address)
        return this.#onFailed(suspect, event.probe, event.error, event.nowMs)
    }
  }

  #onTicked(nowMs: number, sessionTimeoutMs: number | undefined): Probe[] {
    const probes: Probe[] = []
    for (const suspect of this.#suspects.values()) {
      if (sessionTimeoutMs === undefined) {
        // Restart the clock, because no session expires without servers, and a dead replica stays listed.
        suspect.failing = undefined
        suspect.inFlight = undefined
      } else if (suspect.inFlight === undefined && nowMs >= suspect.probeAtMs) {
        // Outlast the session of a killed or frozen replica, so that a failover raises no problem.
        const outageMs = Math.max(MIN_OUTAGE_MS, sessionTimeoutMs + EXPIRY_MARGIN_MS)
        const { callee, wasDeclined } = suspect
        suspect.inFlight = { type: 'probe', ...callee, wasDeclined, startedAtMs: nowMs, outageMs }
        suspect.probeAtMs = nowMs + PROBE_INTERVAL_MS
        probes.push(suspect.inFlight)
      }
    }
    return probes
  }

  #onFailed(suspect: Suspect, probe: Probe, error: ErrorIdentity, nowMs: number): ReachabilityEffect[] {
    const { sinceMs = probe.startedAtMs, probes = 0 } = suspect.failing ?? {}
    suspect.inFlight = undefined
    suspect.failing = { sinceMs, probes: probes + 1 }
    const isOutage = nowMs - sinceMs >= probe.outageMs && probes + 1 >= MIN_FAILED_PROBES
    if (!isOutage || suspect.reported !== undefined) return []
    suspect.reported = error
    return [this.#report()]
  }

  #clear(address: string): ReachabilityEffect[] {
    const wasReported = this.#suspects.get(address)?.reported !== undefined
    this.#suspects.delete(address)
    return wasReported ? [this.#report()] : []
  }

  #report(): ReachabilityEffect {
    const failures = [...this.#suspects].flatMap(([address, { reported }]) =>
      reported === undefined ? [] : { address, error: reported },
    )
    return { type: 'report', failures }
  }
}
