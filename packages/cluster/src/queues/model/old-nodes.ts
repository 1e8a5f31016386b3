import { isBefore, type NodeRelease } from '../../base/members/releases.ts'

/** The first release that reads version 2 of the queues. */
export const FORMAT_2_RELEASE = '0.4.0'
export const FORMAT_3_RELEASE = '0.6.0'

/** Returns the newest version of the queues that this release reads. */
export function queueFormatOf(release: string): number {
  return isBefore(release, FORMAT_2_RELEASE) ? 1 : isBefore(release, FORMAT_3_RELEASE) ? 2 : 3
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
