import { FIRST_RELEASE_WITH, isBefore, type NodeRelease } from '../../base/members/releases.ts'

/** Returns the newest version of the queues that this release reads. */
export function queueFormatOf(release: string): number {
  if (isBefore(release, FIRST_RELEASE_WITH.queueFormat2)) return 1
  return isBefore(release, FIRST_RELEASE_WITH.queueFormat3) ? 2 : 3
}

/** What a leader knows about nodes that read only older versions of the queues. */
export interface OldNodes {
  /** Why version 2 is forbidden now. It completes a sentence such as "own ids cannot be used". */
  readonly reason?: string | undefined
  /** Like `reason`, for version 3. */
  readonly format3Reason?: string | undefined
  /** When a node that reads only version 1 has last joined or left, by the servers' clock. */
  readonly seenAtMs?: number | undefined
}

export const DOWNGRADING = "while the cluster goes back to 0.3.0; 'conclave downgrade --cancel' ends that"

export function whileRuns({ nodeId, release }: NodeRelease): string {
  return `while node ${nodeId} runs Conclave ${release}; upgrade all nodes first`
}
