import type { ClusterStatus, NodeReport } from '@conclave/cluster'

export interface Members extends Pick<ClusterStatus, 'leader' | 'candidates' | 'workers' | 'drained'> {
  readonly reports: readonly NodeReport[]
}

type Worker = Pick<NodeReport, 'nodeId' | 'host'>

function areAllWorkersDrained(members: Members): boolean {
  const names = new Set(members.drained.map(({ name }) => name))
  const workers = workersOf(members)
  return workers.length > 0 && workers.every(({ nodeId, host }) => names.has(nodeId) || names.has(host))
}

/** Whether the drained node or host leads the queues, and no other node can take over. */
export function isLastLeader(name: string, members: Members): boolean {
  const { leader, candidates } = members
  const node = workersOf(members).find(({ nodeId }) => nodeId === leader?.nodeId)
  // A hub is no worker, and only its peers can take over.
  if (node === undefined) return leader?.nodeId === name && candidates.length <= 1
  return (node.nodeId === name || node.host === name) && areAllWorkersDrained(members)
}

/**
 * Includes the leader, unless it is a hub, because it runs tasks when no other node can. Most leaders leave the
 * registry, so only their report shows them.
 */
function workersOf({ leader, workers, reports }: Members): readonly Worker[] {
  return [
    ...workers,
    ...reports.filter(({ nodeId, hubs }) => nodeId === leader?.nodeId && hubs === undefined),
  ]
}
