import type { OldNodes } from '../model/old-nodes.ts'

/** For this long, an old node that has left may only be restarting, or its operator may go back to it. */
const OLD_NODE_AWAY_MS = 7 * 86_400_000

/** Knows whether the leader may write format version 2, which a node of 0.3.0 cannot read. */
export class FormatPolicy {
  oldNodes: OldNodes = {}
  /** Set while the fold that returns to version 1 is in flight. Until then, the servers have version 2. */
  isReturning = false
  readonly #now: () => number

  constructor(now: () => number) {
    this.#now = now
  }

  /** Why version 2 is forbidden now. It completes a sentence such as "own ids cannot be used". */
  get whyNotFormat2(): string | undefined {
    return this.oldNodes.reason
  }

  get whyNotFormat3(): string | undefined {
    return this.oldNodes.format3Reason
  }

  /** While this is true, the leader uses version 2 only for what version 1 cannot express. */
  get prefersFormat1(): boolean {
    const { reason, seenAtMs } = this.oldNodes
    return reason !== undefined || (seenAtMs !== undefined && this.#now() < seenAtMs + OLD_NODE_AWAY_MS)
  }
}
