import type { Facts, PeerFacts } from './facts.ts'
import { GrowingPause } from './growing-pause.ts'
import { Harm, isDiskSlow } from './problems.ts'

/** How long the reason for a resignation must last. In this time, the other hubs report a fault that they share. */
const HOLD_MS = 4_000

export type ResignationReason = 'unreachable' | 'disk'

/** Decides when a leading hub resigns for a hub that is fit to lead: no other hub reaches it, or its disk is slow. */
export class Resignation {
  readonly #pause = new GrowingPause()
  #lasting: { readonly reason: ResignationReason; readonly sinceMs: number } | undefined

  step(facts: Facts, harm: number, nowMs: number): ResignationReason | undefined {
    // The time of a slow disk also runs while another hub leads, because this hub may be elected later.
    const reason = isCutOff(facts, harm) ? 'unreachable' : isDiskSlow(facts) ? 'disk' : undefined
    if (reason !== this.#lasting?.reason) this.#lasting = reason && { reason, sinceMs: nowMs }
    if (this.#lasting === undefined || nowMs < this.#lasting.sinceMs + HOLD_MS) return undefined
    if (reason === 'disk' && !hasBetterSuccessor(facts, harm)) return undefined
    return this.#pause.tryMove(nowMs) ? reason : undefined
  }
}

/** The next hub in the election gets the lead, so only that hub counts. */
function hasBetterSuccessor({ phase, node, peers }: Facts, harm: number): boolean {
  const next = node?.spares[0]
  if (phase !== 'open' || node?.leader?.isOwn !== true || next === undefined) return false
  const report: PeerFacts['report'] = peers.find(({ nodeId }) => nodeId === next.nodeId)?.report
  if (report === undefined || next.unreachable !== undefined) return false
  return (report.harm & (Harm.out | Harm.disk)) === 0 && report.harm < harm
}

function isCutOff({ phase, hasQuorum, node, peers }: Facts, harm: number): boolean {
  if (phase !== 'open' || !hasQuorum || node?.leader?.isOwn !== true) return false
  const { leader, spares } = node
  // A hub without a report may reach this leader.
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
