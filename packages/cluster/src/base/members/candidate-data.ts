import { isCount, isRecord, parseJson, type Endpoint } from '@conclave/core'
import type { HostProcess } from './member-process.ts'

/** The data of a candidate in the election, as any release stores them. @internal */
export interface CandidateData {
  readonly nodeId: string
  readonly pid: number
  /** The node's release. Absent up to 0.4.0. */
  readonly version?: string | undefined
  /** The address of the node's worker. */
  readonly endpoint: Endpoint
  /** Distinguishes this process from a later one with the same node id. */
  readonly incarnation: string
  /** The process as witnesses on its host can look it up. Absent if no witness can prove its death. */
  readonly hostProcess?: HostProcess | undefined
  /** Whether a write to the candidate's znode fences its work as the leader. Since 0.3.0. */
  readonly allowsStandIn?: boolean | undefined
  /** Since 0.3.0. */
  readonly runsQueues?: boolean | undefined
  /** Whether the node publishes its fencing token when it leads. Otherwise its token is a zxid. Since 0.4.0. */
  readonly countsTokens?: boolean | undefined
  /** Whether the node takes its share of the work while it leads. Since 0.4.0. */
  readonly worksWhileLeading?: boolean | undefined
  /** @deprecated Always 0, which keeps nodes of release 0.2.0 from expelling a candidate that they never reached. */
  readonly entries: number
}

type Capability = 'allowsStandIn' | 'runsQueues' | 'countsTokens' | 'worksWhileLeading'

/** A candidate of any release, with what it can do. */
export interface Candidate
  extends
    Pick<CandidateData, 'nodeId' | 'pid' | 'endpoint' | 'incarnation' | 'hostProcess'>,
    Readonly<Record<Capability, boolean>> {
  /** Such as `0.4.0`. */
  readonly release: string
  /** The node has link format 1, and so cannot take part. */
  readonly isUnencrypted: boolean
}

/** Decodes the data of a candidate's znode. Returns `undefined` if another program created it. */
export function candidateOf(data: Uint8Array | null): Candidate | undefined {
  const stored = parseJson(data)
  if (!isCandidateData(stored)) return undefined
  const { nodeId, pid, endpoint, incarnation, hostProcess } = stored
  return {
    ...{ nodeId, pid, endpoint, incarnation, hostProcess },
    release: releaseOf(stored),
    isUnencrypted: !('incarnation' in stored),
    allowsStandIn: stored.allowsStandIn === true,
    runsQueues: stored.runsQueues === true,
    countsTokens: stored.countsTokens === true,
    worksWhileLeading: stored.worksWhileLeading === true,
  }
}

/** Without a `version`, the newest field tells the release. 0.1.0 counts as 0.2.0. */
function releaseOf({ version, countsTokens, runsQueues }: CandidateData): string {
  if (typeof version === 'string') return version
  if (countsTokens === true) return '0.4.0'
  return runsQueues === true ? '0.3.0' : '0.2.0'
}

function isCandidateData(value: unknown): value is CandidateData {
  if (!isRecord(value)) return false
  const { nodeId, pid, endpoint } = value
  const hasEndpoint = isRecord(endpoint) && typeof endpoint['host'] === 'string' && isCount(endpoint['port'])
  return typeof nodeId === 'string' && isCount(pid) && hasEndpoint
}
