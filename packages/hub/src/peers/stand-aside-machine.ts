// Decides when a hub stops its server, because ZooKeeper has no other way to give up the lead. The quorum comes first: the
// server stays unless both other hubs are healthy. Each hub reports its own ailment before it acts, so only one stops at a time.

import type { PeerFacts } from '../health/facts.ts'
import { GrowingPause } from '../health/growing-pause.ts'
import { Harm, isClockOutvoted, MAX_SKEW_MS } from '../health/problems.ts'
import type { ServerMode } from './server-check-machine.ts'

/** How long the other two hubs get to form a quorum alone. It covers an election, and the start of both. */
export const QUORUM_TIMEOUT_MS = 60_000
/** How long a reason to restart must last. The hub resigns as the cluster's leader meanwhile. */
export const HOLD_MS = 6_000
/** For this long after a stop, the other hubs may still report the quorum that the stop has ended. */
export const STALE_REPORT_MS = 8_000

/**
 * - `clock`: the leading server stamps each write, so a server with a wrong clock stays out.
 * - `disk`: a server with a slow disk must not lead. It returns when the others have a leader.
 * - `handshake`: the server could not take part in the next election, so it restarts.
 */
export type Ailment = 'clock' | 'disk' | 'handshake'

export interface OwnServer {
  readonly isRunning: boolean
  readonly mode?: ServerMode | undefined
  readonly ailment?: Exclude<Ailment, 'clock'> | undefined
}

export class StandAsideMachine {
  readonly #pause = new GrowingPause()
  #out: { readonly ailment: Ailment; readonly sinceMs: number } | undefined
  #wantedSinceMs: number | undefined
  /** When the other hubs last had a quorum, or else when this hub began to wait for their quorum. */
  #quorumAtMs: number | undefined

  /** Returns why the hub's server must not run. */
  step(own: OwnServer, peers: readonly PeerFacts[], nowMs: number): Ailment | undefined {
    const ailment = this.#hasWrongClock(own, peers, nowMs)
      ? 'clock'
      : own.isRunning
        ? this.#whyRestart(own, peers, nowMs)
        : this.#whyWait(peers, nowMs)
    if (ailment !== this.#out?.ailment) this.#out = ailment && { ailment, sinceMs: nowMs }
    return ailment
  }

  #hasWrongClock({ isRunning }: OwnServer, peers: readonly PeerFacts[], nowMs: number): boolean {
    const timed = peers.filter(({ aheadMs }) => aheadMs !== undefined)
    // A missed answer does not make a wrong clock right.
    const staysWrong =
      this.#out?.ailment === 'clock' &&
      timed.length < 2 &&
      timed.every(({ aheadMs }) => Math.abs(aheadMs!) > MAX_SKEW_MS)
    if (!isClockOutvoted(peers) && !staysWrong) {
      this.#quorumAtMs = undefined
      return false
    }
    if (this.#quorumAtMs === undefined || timed.some(hasQuorum)) this.#quorumAtMs = nowMs
    if (isRunning) return areHealthy(peers) && peers.every(hasQuorum)
    if (timed.length === 1) return hasQuorum(timed[0]!)
    return nowMs - this.#quorumAtMs < QUORUM_TIMEOUT_MS
  }

  #whyRestart({ mode, ailment }: OwnServer, peers: readonly PeerFacts[], nowMs: number): Ailment | undefined {
    const isSpare = peers.every(hasQuorum) && (ailment === 'handshake' || mode === 'leader')
    // A sick server that has won an election keeps the others waiting for up to a minute.
    const mayObstruct = mode === 'looking' && !peers.some(hasQuorum)
    const isWanted = ailment !== undefined && areHealthy(peers) && (isSpare || mayObstruct)
    this.#wantedSinceMs = isWanted ? (this.#wantedSinceMs ?? nowMs) : undefined
    if (nowMs < (this.#wantedSinceMs ?? Infinity) + HOLD_MS || !this.#pause.tryMove(nowMs)) return undefined
    this.#wantedSinceMs = undefined
    return ailment
  }

  #whyWait(peers: readonly PeerFacts[], nowMs: number): Ailment | undefined {
    if (this.#out?.ailment !== 'disk' || !areHealthy(peers)) return undefined
    const waitedMs = nowMs - this.#out.sinceMs
    return waitedMs < (peers.every(hasQuorum) ? STALE_REPORT_MS : QUORUM_TIMEOUT_MS) ? 'disk' : undefined
  }
}

/** A hub has a quorum only if its own server has just applied a write, so that server has caught up. */
function hasQuorum({ report }: Pick<PeerFacts, 'report'>): boolean {
  return report !== undefined && (report.harm & Harm.out) === 0
}

/** Whether the other two servers could form a quorum alone. Two hubs that cannot reach each other need this hub. */
function areHealthy(peers: readonly PeerFacts[]): boolean {
  const names = peers.map(({ name }) => name)
  return (
    peers.length === 2 &&
    peers.every(
      ({ report, isEmpty }) =>
        report !== undefined &&
        (isEmpty !== true || hasQuorum({ report })) &&
        (report.harm & (Harm.disk | Harm.clock)) === 0 &&
        report.doubtsServer !== true &&
        !report.problems.some(({ about }) => names.includes(about ?? '')),
    )
  )
}
