import { NoNodeError, type ZooKeeper } from '@conclave/client'
import { NewerFormatError } from '@conclave/core'
import { ServiceRegistry, type ServiceInstance } from '@conclave/discovery'
import { currentLeader } from '../../base/members/observe-leader.ts'
import { isWorkerPayload } from '../../base/members/worker-payload.ts'
import { decodeSettings } from '../../fleet/records/fleet-records.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import { HUB_NODE_ID, WORKERS_SERVICE, type ClusterLayout } from '../../base/znodes/layout.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import type { ValueHolder } from './value-reference.ts'

/** A node that can keep large values. */
export interface ValueNode {
  readonly place: ValueHolder
  /** The names by which people drain it: its id, and the name of its machine. */
  readonly names: readonly string[]
  /** The copies on a drained node can be read, but other nodes do not rely on them. */
  readonly isDrained: boolean
  /** Identifies this process. A later process with the same node id has another value, because its disk may be empty. */
  readonly membership: string
}

/** Returns all nodes of the cluster. */
export async function listNodes(zk: ZooKeeper, layout: ClusterLayout): Promise<readonly ValueNode[]> {
  const [workers, drained] = await Promise.all([
    new ServiceRegistry(zk, layout.root).list(WORKERS_SERVICE),
    readDrained(zk, layout),
  ])
  return withLeader(zk, layout, workers, drained)
}

/**
 * Returns the nodes of three hubs, without reading the records of their workers, which keep no values. A drain
 * moves only tasks and replicas, so no hub counts as drained.
 */
export function listHubs(zk: ZooKeeper, layout: ClusterLayout): Promise<readonly ValueNode[]> {
  const registry = new ServiceRegistry(zk, layout.root)
  return untilAnswered(zk, async () => {
    const ids = (await registry.instanceIds(WORKERS_SERVICE)).filter(id => id.startsWith(`${HUB_NODE_ID}@`))
    return withLeader(zk, layout, await registry.list(WORKERS_SERVICE, ids), [])
  })
}

async function withLeader(
  zk: ZooKeeper,
  layout: ClusterLayout,
  workers: readonly ServiceInstance[],
  drained: readonly string[],
): Promise<readonly ValueNode[]> {
  // Read the leader after the workers. A new leader leaves the workers, so the other order could miss it in both lists.
  const leader = await currentLeader(zk, layout)
  const nodeOf = (place: ValueHolder, since: number | bigint, machines: readonly string[]): ValueNode => {
    const names = [place.nodeId, ...machines]
    const isDrained = names.some(name => drained.includes(name))
    return { place, names, isDrained, membership: `${place.nodeId} ${since}` }
  }
  const nodes = workers.flatMap(({ id, address, port, payload, registeredAtMs }) => {
    const machines = isWorkerPayload(payload) ? [payload.host] : []
    return port === null ? [] : [nodeOf({ nodeId: id, host: address, port }, registeredAtMs, machines)]
  })
  if (leader === null || nodes.some(({ place }) => place.nodeId === leader.nodeId)) return nodes
  // The leader needs no name of its machine here: a drained leader resigns, and then registers as a worker with that name.
  return [...nodes, nodeOf({ nodeId: leader.nodeId, ...leader.endpoint }, leader.fencingToken, [])]
}

/** Calls the watcher once, when a node has joined, left or been drained. A new leader leaves the workers, too. */
export async function watchNodes(zk: ZooKeeper, layout: ClusterLayout, watch: () => void): Promise<void> {
  const [workers] = await Promise.all([
    zk.getChildren(layout.workers, { watch }).catch(ignoring('NO_NODE')),
    zk.exists(layout.fleet, { watch }),
  ])
  if (workers === undefined && (await zk.exists(layout.workers, { watch })) !== null) watch()
}

async function readDrained(zk: ZooKeeper, layout: ClusterLayout): Promise<readonly string[]> {
  try {
    return decodeSettings((await zk.getData(layout.fleet)).data, layout.fleet).drained
  } catch (error) {
    // Settings that a newer release has written must not make values unreadable.
    if (error instanceof NoNodeError || error instanceof NewerFormatError) return []
    throw error
  }
}
