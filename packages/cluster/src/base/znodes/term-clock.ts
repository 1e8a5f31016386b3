import type { Stat } from '@conclave/protocol'
import type { Term } from './duty.ts'

/** The leader learns of a write sooner than this. If it does not, times only come out too late, and never too early. */
const TOLERANCE_MS = 1_000

/** Relates the times and zxids of znodes to one term. Stored times are by the servers' clock, so all leaders agree on them. */
export class TermClock {
  readonly #term: Term
  /** The servers' clock has shown `#serverMs` at about this time of this process's clock. */
  #localMs: number
  #serverMs = 0
  /** The newest write that the leader has seen. */
  #zxid = 0n
  #inheritedBefore: bigint

  constructor(term: Term) {
    this.#term = term
    this.#localMs = term.platform.clock.nowMs()
    this.#inheritedBefore = term.lease.fencingToken
  }

  /** Each leader takes office with a write to the election's znode, and each stand-in with a write to the candidate's znode. */
  async start(): Promise<void> {
    const { zk, layout, lease } = this.#term
    const [candidate, election] = await Promise.all([zk.exists(lease.path), zk.exists(layout.election)])
    const newest = (candidate?.mzxid ?? 0n) > (election?.mzxid ?? 0n) ? candidate : election
    this.#serverMs = newest?.mtime ?? 0
    this.#zxid = newest?.mzxid ?? 0n
    const isFirstTerm = election?.version === 1 && candidate?.version === 0
    if (isFirstTerm) this.#inheritedBefore = election.czxid
  }

  /** The leader has just learned of this write. Somebody may have set the servers' clock since the last one. */
  observe({ mzxid, mtime }: Stat): void {
    if (mzxid <= this.#zxid) return
    this.#zxid = mzxid
    const nowMs = this.#term.platform.clock.nowMs()
    if (Math.abs(this.#localMs + mtime - this.#serverMs - nowMs) < TOLERANCE_MS) return
    this.#localMs = nowMs
    this.#serverMs = mtime
  }

  /** Converts a past time of the servers into a time of this process's clock. */
  localTimeOf(serverTimeMs: number): number {
    return Math.min(this.#localMs + serverTimeMs - this.#serverMs, this.#term.platform.clock.nowMs())
  }

  /** Whether an earlier leader may have seen what was written at this zxid. */
  isInherited(zxid: bigint): boolean {
    return zxid < this.#inheritedBefore
  }
}
