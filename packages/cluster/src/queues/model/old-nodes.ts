import type { NodeRelease } from '../../members/releases.ts'

/** The first release that reads version 2 of the queues. */
export const FORMAT_2_RELEASE = '0.4.0'

/** What a leader knows about nodes that read only version 1 of the queues. */
export interface OldNodes {
  /** Why version 2 is forbidden now. It completes a sentence such as "own ids cannot be used". */
  readonly reason?: string | undefined
  /** When such a node has last joined or left, by the servers' clock. */
  readonly seenAtMs?: number | undefined
}

export const DOWNGRADING = "while the cluster goes back to 0.3.0; 'conclave downgrade --cancel' ends that"

export function whileRuns({ nodeId, release }: NodeRelease): string {
  return `while node ${nodeId} runs Conclave ${release}; upgrade all nodes first`
}
