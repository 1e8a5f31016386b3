import { isCount, isRecord, parseJson, type Endpoint } from '@conclave/core'
import type { CachedZnode } from '@conclave/recipes'
import { QUEUE_FORMAT } from './stored-lines.ts'

export interface NodeAddress {
  readonly nodeId: string
  readonly endpoint: Endpoint
}

/** The address of the queue leader. It is in the znode `keeper`, whose name all releases rely on. */
export type LeaderAddress = NodeAddress

/** 0.10.0 reads `queueFormat`, the newest format version that the leader reads. */
export function encodeLeaderAddress(address: LeaderAddress): string {
  return JSON.stringify({ ...address, queueFormat: QUEUE_FORMAT, publishesUsage: true })
}

/** Whether the leader that has written these data keeps the znode `usage` up to date. Data of 0.3.0 have no such znode. */
export function publishesUsage(data: Uint8Array | null): boolean {
  const value = parseJson(data)
  return !isRecord(value) || value['publishesUsage'] === true
}

/**
 * Returns `undefined` if no leader has served the queues yet. A znode that was never changed comes from an
 * import, and names the leader of the original cluster.
 */
export function decodeLeaderAddress(
  znode: Pick<CachedZnode, 'data' | 'stat'> | undefined,
): LeaderAddress | undefined {
  const value = znode === undefined || znode.stat.version === 0 ? undefined : parseJson(znode.data)
  if (!isRecord(value) || typeof value['nodeId'] !== 'string' || !isRecord(value['endpoint']))
    return undefined
  const { host, port } = value['endpoint']
  return typeof host === 'string' && isCount(port)
    ? { nodeId: value['nodeId'], endpoint: { host, port } }
    : undefined
}

/**
 * Returns the node that the workers without a port link to. That is the keeper of the queues if it has taken
 * them after the election: it then stands in, or has taken the office back.
 */
export function actingLeaderOf(
  leader: (NodeAddress & { readonly fencingToken: bigint }) | undefined,
  keeper: CachedZnode | undefined,
): NodeAddress | undefined {
  const isNewer = leader !== undefined && keeper !== undefined && keeper.stat.mzxid > leader.fencingToken
  return (isNewer ? decodeLeaderAddress(keeper) : undefined) ?? leader
}
