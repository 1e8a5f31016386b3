import { formatEndpoint, UsageError, type Endpoint, type Network, type Platform } from '@conclave/core'
import type { ServiceRegistry } from '@conclave/discovery'
import { WORKERS_SERVICE, type ClusterZnodes } from '../base/znodes/layout.ts'
import { probe } from '../base/link/probe.ts'
import { currentLeader } from '../base/members/observe-leader.ts'

export interface NewNode extends ClusterZnodes {
  readonly registry: ServiceRegistry
  readonly platform: Platform
  /** Connects only to nodes of the same cluster. */
  readonly network: Network
  readonly nodeId: string
  readonly endpoint: Endpoint
}

/**
 * Rejects an id that a live node has: two processes would overwrite each other's registration. The id of a dead node is free
 * at once.
 */
export async function refuseTwin(node: NewNode): Promise<void> {
  const { zk, layout, registry, platform, network, nodeId, endpoint } = node
  const [workers, leader] = await Promise.all([registry.list(WORKERS_SERVICE), currentLeader(zk, layout)])
  const places = workers
    .filter(({ id, port }) => id === nodeId && port !== null)
    .map(({ address, port }) => ({ host: address, port: port! }))
  if (leader?.nodeId === nodeId) places.push(leader.endpoint)
  for (const place of places) {
    // This process listens there now, so the registered process has died.
    if (formatEndpoint(place) === formatEndpoint(endpoint)) continue
    const answer = await probe({ clock: platform.clock, network }, place)
    if (answer.type !== 'node' || answer.nodeId !== nodeId) continue
    throw new UsageError(
      `a node '${nodeId}' is in this cluster already, at ${formatEndpoint(place)}; choose another id`,
    )
  }
}
