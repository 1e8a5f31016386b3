import { HubService, type HubNode, type HubServiceOptions } from '../hub/service/hub-service.ts'
import { DEFAULT_LEASE_MS } from '../base/link/lease-messages.ts'
import { FOLD_LIMITS } from '../queues/machine/queue-machine.ts'
import { capacityOf } from '../queues/model/limits.ts'
import type { AnyTaskModule } from '../base/tasks/task.ts'
import { HUB_NODE_ID } from '../base/znodes/layout.ts'
import { startMember } from './member-node.ts'
import { PeerMembership } from './node.ts'
import { resolveJoin, type JoinOptions } from './worker/options.ts'

/** Nodes that share a hub's servers lead only while the hub does not. */
const HUB_PRIORITY = 1_000_000
/** Shorter than the servers' own failover, so that a stand-in is ready when they are. */
const MAX_SILENCE_MS = 1_500
/**
 * The share of a hub's memory for parsed values. It is small, because the gateway holds about five copies of
 * a value that it sends.
 */
const PARSED_SHARE = 1 / 64

/** Starts the node of a hub, which only leads, and the service for its applications. */
export async function startService(join: JoinOptions, options: HubServiceOptions): Promise<HubService> {
  const { hasPeers, limits, leaseMs = DEFAULT_LEASE_MS } = options
  const resolved = resolveJoin({
    nodeId: HUB_NODE_ID,
    ...join,
    slots: 1,
    priority: HUB_PRIORITY,
    workWhileLeading: false,
  })
  const node = await startMember<AnyTaskModule, PeerMembership<AnyTaskModule>>(
    {
      ...resolved,
      leaseMs,
      isPeer: options.isPeer,
      maxParsedBytes: options.memoryBytes && PARSED_SHARE * options.memoryBytes,
      seatTimeoutMs: options.seatTimeoutMs,
      maxSilenceMs: hasPeers === true ? MAX_SILENCE_MS : undefined,
      foldLimits: limits && (() => ({ ...FOLD_LIMITS, capacity: capacityOf(limits().queueBytes) })),
    },
    home => new PeerMembership(home),
  )
  const { id, closed, membership } = node
  const leading: HubNode = {
    id,
    closed,
    cluster: membership.cluster!,
    get hasOffice() {
      return membership.hasOffice
    },
    accept: link => node.links.accept(link),
    announceStop: () => membership.announceStop(),
    resign: () => membership.resign(),
    close: () => node.close(),
  }
  const service = new HubService(leading, { ...resolved, ...options })
  try {
    await service.start()
  } catch (error) {
    await service.close()
    throw error
  }
  return service
}
