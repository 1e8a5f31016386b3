import type { CandidateData } from './observe-leader.ts'

/** A node and its release of Conclave, such as `0.4.0`. */
export interface NodeRelease {
  readonly nodeId: string
  readonly release: string
}

/** Candidates name their release from 0.5.0 on. Each earlier release has added a field. 0.1.0 counts as 0.2.0. */
export function releaseOf({ version, countsTokens, runsQueues }: CandidateData): string {
  if (typeof version === 'string') return version
  if (countsTokens === true) return '0.4.0'
  return runsQueues === true ? '0.3.0' : '0.2.0'
}

export function isBefore(release: string, other: string): boolean {
  const [own, others] = [release, other].map(each => each.split('.', 3).map(part => parseInt(part, 10)))
  const at = own!.findIndex((part, index) => part !== others![index])
  return at >= 0 && own![at]! < others![at]!
}
