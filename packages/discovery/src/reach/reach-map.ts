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
  /**
   * The last records of machines that have gone, with only those complaints that a living machine confirms. So a
   * blocked replica stays blocked after the loss of one of its two witnesses.
   */
  readonly #legacies: readonly ReachRecord[]

  constructor(records: readonly ReachRecord[] = [], previous?: ReachMap) {
    this.records = records
    const confirmed = new Set(records.flatMap(({ unreached }) => unreached))
    this.#legacies = (previous === undefined ? [] : [...previous.records, ...previous.#legacies])
      .filter(({ machine }) => !records.some(each => each.machine === machine))
      .map(record => ({ ...record, unreached: record.unreached.filter(target => confirmed.has(target)) }))
      .filter(({ unreached }) => unreached.length > 0)
      .slice(0, MIN_COMPLAINTS)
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
    return this.cannotReach(machine, leader) && this.#isReached(leader)
  }

  #complaintsAbout(replica: Address): ReachRecord[] {
    const legacies = this.#isReached(replica) ? [] : this.#legacies
    return [...this.records, ...legacies].filter(
      ({ machine, unreached }) => machine !== replica.address && unreached.includes(targetOf(replica)),
    )
  }

  #isReached(replica: Address): boolean {
    return this.records.some(
      ({ machine, reached }) => machine !== replica.address && reached.includes(targetOf(replica)),
    )
  }
}
