import { ReplicaDirectory, type Cluster, type ClusterStatus } from '@conclave/cluster'
import { messageOf } from '@conclave/core'
import { aborted } from '../../interrupt.ts'
import { hex, say, sayAt } from '../../terminal/output.ts'

/** Prints each leader of the cluster until the signal aborts. Never rejects. */
export async function tellOfLeaders(
  cluster: Cluster,
  usesNames: boolean,
  signal: AbortSignal,
): Promise<void> {
  try {
    await (usesNames ? tellNames : tellIds)(cluster, signal)
  } catch (error) {
    if (!signal.aborted) sayAt('warn', `The leader cannot be told any more: ${messageOf(error)}`)
  }
}

async function tellIds(cluster: Cluster, signal: AbortSignal): Promise<void> {
  for await (const leader of cluster.observeLeader(signal)) {
    if (leader !== null) say(`${leader.nodeId} is the leader (fencing token ${hex(leader.fencingToken)})`)
  }
}

async function tellNames(cluster: Cluster, signal: AbortSignal): Promise<void> {
  const observer = await cluster.observe()
  let toldId: string | undefined
  const tell = (status: ClusterStatus): void => {
    if (signal.aborted || status.leader?.nodeId === toldId) return
    const name = leaderNameOf(status)
    if (name === undefined) return
    toldId = status.leader?.nodeId
    say(`${name} leads the queues and jobs`)
  }
  tell(observer.status)
  observer.on('status', tell)
  await aborted(signal)
  await observer.close()
}

/** Returns `undefined` without a leader, and while the leader's agent has not yet published that its replica is this node. */
export function leaderNameOf(
  status: Pick<ClusterStatus, 'leader' | 'agents' | 'workers'>,
): string | undefined {
  const { leader } = status
  if (leader === null) return undefined
  const { aliases, replicas } = new ReplicaDirectory(status)
  const isPending = replicas.some(
    ({ copy }) => !copy.isNode && (copy.pid === leader.pid || copy.childPids?.includes(leader.pid)),
  )
  return aliases.get(leader.nodeId)?.name ?? (isPending ? undefined : leader.nodeId)
}
