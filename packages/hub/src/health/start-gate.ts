// An upgrade or an eviction stops the next hub as soon as this hub is ready. The remaining two must then reach each other by name.
// A hub with a new address can join the quorum before that, because it dials its peers while their DNS caches still have the old address.

import type { Facts, PeerFacts } from './facts.ts'

/** How long DNS may give a hub's old address. The gate opens after this time, so that a broken setup still starts. */
export const MAX_DNS_LAG_MS = 120_000
/** A server uses a new address this long after its hub: the hub writes the hosts file each second, and Java caches it for a second. */
const HOSTS_DELAY_MS = 3_000
/** A shorter wait is part of any start, and is not logged. */
const NOTICE_MS = 5_000

export interface GateStep {
  readonly isClosed: boolean
  readonly warning?: { readonly message: string; readonly remedy: string }
}

/** Keeps a hub that has just started from becoming ready, until it and its running peers reach each other. */
export class StartGate {
  #isPassed = false
  #sinceMs: number | undefined
  #cutOffAtMs = -Infinity
  #hasWarned = false

  /** The hub has been ready, so the gate stays open. */
  pass(): void {
    this.#isPassed = true
  }

  step({ phase, peers }: Facts, nowMs: number): GateStep {
    if (this.#isPassed) return { isClosed: false }
    const names = peers.flatMap(peer => (isCutOff(peer) ? peer.name : [])).join(' and ')
    if (names !== '') this.#cutOffAtMs = nowMs
    const isClosed = nowMs < this.#cutOffAtMs + HOSTS_DELAY_MS
    if (phase !== 'open') return { isClosed }

    const waitedMs = nowMs - (this.#sinceMs ??= nowMs)
    if (waitedMs >= MAX_DNS_LAG_MS) {
      this.pass()
      if (names === '') return { isClosed: false }
      const message = `this hub stops waiting, although it has no connection by name in both directions with ${names}`
      const remedy =
        'check the addresses behind the names, and the ports between the hubs; stop no other hub until then'
      return { isClosed: false, warning: { message, remedy } }
    }
    if (names === '' || waitedMs < NOTICE_MS || this.#hasWarned) return { isClosed }
    this.#hasWarned = true
    const message = `this hub is not ready until it has a connection by name in both directions with ${names}`
    return {
      isClosed,
      warning: { message, remedy: 'wait up to two minutes, because DNS may have cached an old address' },
    }
  }
}

/** A peer that answers nobody is down. A peer without a report has not asked this hub yet. */
function isCutOff({ failure, answersThird, report, reaches }: PeerFacts): boolean {
  if (failure !== undefined) return answersThird === true
  return report !== undefined && reaches !== 'self'
}
