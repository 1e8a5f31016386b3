import type { ClusterStatus } from '@conclave/cluster'

type Members = Pick<ClusterStatus, 'leader' | 'candidates' | 'workers' | 'drained'>

export function areAllWorkersDrained({ workers, drained }: Members): boolean {
  const names = new Set(drained.map(({ name }) => name))
  return workers.length > 0 && workers.every(({ nodeId, host }) => names.has(nodeId) || names.has(host))
}

/** Whether the drained node or host leads the queues, and no other node can take over. */
export function isLastLeader(name: string, members: Members): boolean {
  const { leader, candidates, workers } = members
  const node = workers.find(({ nodeId }) => nodeId === leader?.nodeId)
  // A hub is no worker, and only its peers can take over.
  if (node === undefined) return leader?.nodeId === name && candidates.length <= 1
  return (node.nodeId === name || node.host === name) && areAllWorkersDrained(members)
}
