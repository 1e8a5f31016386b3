import type { Address } from '../provider/service-request.ts'
import { targetOf, type ReachRecord } from './reach-record.ts'

/** One machine's complaint may be that machine's own fault. */
const MIN_COMPLAINTS = 2
/** A move counts towards the backoff for this time. */
export const MOVE_MEMORY_MS = 30 * 60_000
const FIRST_PAUSE_MS = 10_000
const MAX_PAUSE_MS = 5 * 60_000

/** The backoff of moves that blocked ports cause. */
export function pauseAfter(recentMoves: number): number {
  return recentMoves === 0 ? 0 : Math.min(MAX_PAUSE_MS, FIRST_PAUSE_MS * 2 ** (recentMoves - 1))
}

/** Who reaches whom among the replicas of a service, and what follows from that. It is empty while all calls connect. */
export class ReachMap {
  readonly records: readonly ReachRecord[]

  constructor(records: readonly ReachRecord[] = []) {
    this.records = records
  }

  /** Whether two other machines cannot reach the replica. */
  isBlocked(replica: Address): boolean {
    return this.#complaintsAbout(replica).length >= MIN_COMPLAINTS
  }

  /** Whether `successor` is better off: it is not blocked, and two machines that cannot reach `holder` do reach it. */
  isBetter(successor: Address, holder: Address): boolean {
    const target = targetOf(successor)
    const gaining = this.#complaintsAbout(holder).filter(({ reached }) => reached.includes(target))
    return gaining.length >= MIN_COMPLAINTS && !this.isBlocked(successor)
  }

  cannotReach(machine: string, replica: Address): boolean {
    return this.records.some(each => each.machine === machine && each.unreached.includes(targetOf(replica)))
  }

  /** Whether the machine cannot reach the leader, although another machine does. The leader's own machine proves nothing. */
  isCutOff(machine: string, leader: Address): boolean {
    return (
      this.cannotReach(machine, leader) &&
      this.#othersThan(leader).some(({ reached }) => reached.includes(targetOf(leader)))
    )
  }

  #complaintsAbout(replica: Address): ReachRecord[] {
    return this.#othersThan(replica).filter(({ unreached }) => unreached.includes(targetOf(replica)))
  }

  #othersThan({ address }: Address): ReachRecord[] {
    return this.records.filter(({ machine }) => machine !== address)
  }
}
