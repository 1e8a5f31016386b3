// The server that leads the ensemble stamps each write, so its clock is the cluster's time. A hub whose clock is
// outvoted therefore keeps its server out of the ensemble, unless the other two hubs need it for a quorum.

import type { PeerFacts } from '../health/facts.ts'
import { Harm, isClockOutvoted, MAX_SKEW_MS } from '../health/problems.ts'

/** How long the other two hubs get to form a quorum alone. It covers an election, and the start of both. */
export const QUORUM_TIMEOUT_MS = 60_000

export class ClockVoteMachine {
  #isOut = false
  /** When the other hubs last had a quorum, or else when this hub began to wait for their quorum. */
  #quorumAtMs: number | undefined

  /** Returns whether the hub's server must not run. */
  step(peers: readonly PeerFacts[], isRunning: boolean, nowMs: number): boolean {
    this.#isOut = this.#decide(peers, isRunning, nowMs)
    return this.#isOut
  }

  #decide(peers: readonly PeerFacts[], isRunning: boolean, nowMs: number): boolean {
    const timed = peers.filter(({ aheadMs }) => aheadMs !== undefined)
    // A missed answer does not make a wrong clock right.
    const staysWrong =
      this.#isOut && timed.length < 2 && timed.every(({ aheadMs }) => Math.abs(aheadMs!) > MAX_SKEW_MS)
    if (!isClockOutvoted(peers) && !staysWrong) {
      this.#quorumAtMs = undefined
      return false
    }
    if (this.#quorumAtMs === undefined || timed.some(hasQuorum)) this.#quorumAtMs = nowMs
    if (isRunning) return timed.every(peer => hasQuorum(peer) && !missesOneOf(peer, peers))
    if (timed.length === 1) return hasQuorum(timed[0]!)
    return nowMs - this.#quorumAtMs < QUORUM_TIMEOUT_MS
  }
}

function hasQuorum({ report }: PeerFacts): boolean {
  return report !== undefined && (report.harm & Harm.out) === 0
}

/** Two hubs that cannot reach each other have a quorum only through this hub. */
function missesOneOf({ report }: PeerFacts, peers: readonly PeerFacts[]): boolean {
  return report!.problems.some(({ about }) => peers.some(({ name }) => name === about))
}
