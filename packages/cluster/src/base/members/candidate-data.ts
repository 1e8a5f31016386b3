import {
  isCount,
  isRecord,
  parseJson,
  refusalOfRelease,
  type ConclaveError,
  type Endpoint,
} from '@conclave/core'
import type { HostProcess } from './member-process.ts'

/** The data of a candidate in the election, as any release stores them. @internal */
export interface CandidateData {
  readonly nodeId: string
  readonly pid: number
  /** The node's release. Nodes up to 0.4.0 name none. */
  readonly version?: string | undefined
  /** The address of the node's worker. */
  readonly endpoint: Endpoint
  /** Distinguishes this process from a later one with the same node id. */
  readonly incarnation: string
  /** The process as witnesses on its host can look it up. Absent if no witness can prove its death. */
  readonly hostProcess?: HostProcess | undefined
  /** Whether the node takes its share of the work while it leads. */
  readonly worksWhileLeading?: boolean | undefined
}

/** 0.10.0 reads these fields of a candidate, and takes a node without them for an old one. */
export const CAPABILITIES = { allowsStandIn: true, runsQueues: true, countsTokens: true } as const

/** A candidate of any release. */
export interface Candidate extends Pick<
  CandidateData,
  'nodeId' | 'pid' | 'endpoint' | 'incarnation' | 'hostProcess'
> {
  /** Such as `0.10.0`, or `0.4.0 or older`. */
  readonly release: string
  readonly worksWhileLeading: boolean
}

/** Decodes the data of a candidate's znode. Returns `undefined` if another program created it. */
export function candidateOf(data: Uint8Array | null): Candidate | undefined {
  const stored = parseJson(data)
  if (!isCandidateData(stored)) return undefined
  const { nodeId, pid, endpoint, incarnation, hostProcess } = stored
  return {
    ...{ nodeId, pid, endpoint, incarnation, hostProcess },
    release: typeof stored.version === 'string' ? stored.version : '0.4.0 or older',
    worksWhileLeading: stored.worksWhileLeading === true,
  }
}

/** Returns the refusal of a node whose release is too old for this cluster. */
export function refusalOfNode({ nodeId, release }: Candidate): ConclaveError | undefined {
  return refusalOfRelease(`node ${nodeId}`, release)
}

function isCandidateData(value: unknown): value is CandidateData {
  if (!isRecord(value)) return false
  const { nodeId, pid, endpoint } = value
  const hasEndpoint = isRecord(endpoint) && typeof endpoint['host'] === 'string' && isCount(endpoint['port'])
  return typeof nodeId === 'string' && isCount(pid) && hasEndpoint
}
