import type { ZooKeeper } from '@conclave/client'
import type { ElectionState } from '@conclave/recipes'
import { describeElection } from '../terminal/describe-election.ts'
import { shown, type Shown } from '../terminal/shown.ts'
import { listServiceProblems } from './service-problems.ts'
import { listShards } from './shards.ts'

export interface ListedElections {
  readonly elections?: readonly ElectionState[]
  readonly hasMoreElections?: boolean
}

export async function listElections(zk: ZooKeeper, signal?: AbortSignal): Promise<Required<ListedElections>> {
  const { findElections, readElections } = await import('@conclave/recipes')
  const { paths, hasMore } = await findElections(zk, signal)
  return { elections: await readElections(zk, paths, signal), hasMoreElections: hasMore }
}

/** A service without queues or agents creates no cluster, but it has a status. */
export async function hasOnlyServices(zk: ZooKeeper): Promise<boolean> {
  const { clusterNames } = await import('@conclave/cluster')
  if ((await clusterNames(zk)).length > 0) return false
  if ((await listElections(zk)).elections.length > 0 || (await listShards(zk)).length > 0) return true
  return (await listServiceProblems(zk)).length > 0
}

export function describeElections({ elections = [], hasMoreElections }: ListedElections): readonly Shown[] {
  if (elections.length === 0) return []
  return [
    shown`elections ${String(elections.length)}${hasMoreElections === true ? "; 'conclave locks' lists the others" : ''}`,
    ...elections.map(election => shown`  ${election.path}  ${describeElection(election)}`),
  ]
}
