import type { Facts } from './facts.ts'
import { Harm } from './problems.ts'

/**
 * How long the reason for a resignation must last. In this time, the leader notices if the ports of the other
 * hubs have closed too.
 */
const HOLD_MS = 4_000
/**
 * The pause between two resignations. It doubles until there has been none for an hour, because a drained hub
 * gives the lead back.
 */
const REST = { firstMs: 30_000, maxMs: 600_000, forgetMs: 3_600_000 }

/** Decides when a leading hub resigns: no other hub reaches it, but it reaches a hub that is fit to lead. */
export class Resignation {
  #cutOffSinceMs: number | undefined
  #rest = { sinceMs: -Infinity, forMs: 0 }

  isDue(facts: Facts, harm: number, nowMs: number): boolean {
    this.#cutOffSinceMs = hasBetterLeader(facts, harm) ? (this.#cutOffSinceMs ?? nowMs) : undefined
    const { sinceMs, forMs } = this.#rest
    if (this.#cutOffSinceMs === undefined || nowMs < Math.max(this.#cutOffSinceMs + HOLD_MS, sinceMs + forMs))
      return false
    const isRecent = nowMs - sinceMs < REST.forgetMs
    this.#rest = { sinceMs: nowMs, forMs: isRecent ? Math.min(2 * forMs, REST.maxMs) : REST.firstMs }
    return true
  }
}

function hasBetterLeader({ phase, hasQuorum, node, peers }: Facts, harm: number): boolean {
  if (phase !== 'open' || !hasQuorum || node?.leader?.isOwn !== true) return false
  const { leader, spares } = node
  // A hub of 0.5.0 tells nothing, so it may reach this leader.
  const witnesses = peers.filter(
    ({ failure, report }) => failure === undefined && ((report?.harm ?? Harm.none) & Harm.out) === 0,
  )
  return (
    witnesses.every(({ report }) => report?.lostLeader === leader.nodeId) &&
    witnesses.some(
      ({ nodeId, report }) =>
        (report!.harm & ~Harm.leader) <= harm &&
        spares.some(spare => spare.nodeId === nodeId && spare.unreachable === undefined),
    )
  )
}
