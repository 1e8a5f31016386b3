import type { BacklogSpec } from '../../dispatch/backlog.ts'
import { isEquippedFor } from '../../dispatch/slot-demand.ts'
import type { WorkerLoad } from '../../dispatch/worker-load.ts'

/** What the leader knows about the work and the workers. */
export interface FleetWork {
  readonly workers: readonly WorkerLoad[]
  readonly backlogs: readonly BacklogSpec[]
  /** The slots that a job, or some backlogs of one queue, should get. See `slot-demand.ts`. */
  demand(backlogs: readonly BacklogSpec[]): number
}

/** Workers that can run the same tasks. */
interface Group {
  readonly number: number
  readonly sample: WorkerLoad
  readonly isInFleet: boolean
  /** Outside of the fleet: the slots that no backlog has claimed yet. */
  slots: number
  /** The share of its slots that the backlogs could use. It can exceed 1. */
  usage: number
}

/** Subtracted before rounding up, so that a floating-point error adds no node. */
const EPSILON = 1e-9

/**
 * Returns how many nodes the fleet needs, so that no task waits only for a slot. `fleet` maps the agents' nodes to their copies. The slots
 * of other workers are used first. Tasks that no node of the fleet can run count as one node if they pass `wakesFor`, because only
 * a running node shows which tasks the fleet has.
 */
export function neededNodes(
  { workers, backlogs, demand }: FleetWork,
  fleet: ReadonlyMap<string, string>,
  wakesFor: (spec: BacklogSpec) => boolean = () => true,
): number {
  const linked = workers.filter(worker => worker.linked && worker.tasks.length > 0)
  const own = linked.filter(({ nodeId }) => fleet.has(nodeId))
  const groups = groupsOf(linked, fleet)
  let [hasWork, isShared] = [false, false]
  for (const { able, specs } of partsOf(backlogs, groups)) {
    let left = demand(specs)
    for (const group of able.filter(({ isInFleet }) => !isInFleet)) {
      const taken = Math.min(left, group.slots)
      group.slots -= taken
      left -= taken
    }
    if (left === 0) continue
    const inFleet = able.filter(({ isInFleet }) => isInFleet)
    const slots = inFleet.reduce((sum, group) => sum + group.slots, 0)
    for (const group of inFleet) group.usage += left / slots
    hasWork ||= inFleet.length > 0 || specs.some(wakesFor)
    isShared ||= inFleet.length > 0 && inFleet.length < able.length
  }
  const usage = groups.reduce((most, group) => Math.max(most, group.usage), 0)
  const nodes = Math.ceil(usage * new Set(own.map(({ nodeId }) => fleet.get(nodeId))).size - EPSILON)
  // A leader in reserve runs tasks only while no other worker can, so the fleet needs one more node.
  const hasIdleLeader = (nodes > 1 || isShared) && own.some(({ isReserve }) => isReserve)
  return Math.max(Number(hasWork), nodes) + Number(hasIdleLeader)
}

function groupsOf(workers: readonly WorkerLoad[], fleet: ReadonlyMap<string, string>): Group[] {
  const groups = new Map<string, Group>()
  for (const worker of workers) {
    const { workerId, nodeId, labels, tasks, slots, isReserve } = worker
    const isInFleet = fleet.has(nodeId)
    if (isReserve && !isInFleet) continue
    const profile = JSON.stringify([isInFleet, workerId.slice(nodeId.length), labels, tasks])
    if (!groups.has(profile))
      groups.set(profile, { number: groups.size, sample: worker, isInFleet, slots: 0, usage: 0 })
    groups.get(profile)!.slots += slots
  }
  return [...groups.values()]
}

/** The backlogs of a queue share its limits. So they stay together, unless they need different workers. */
function partsOf(
  backlogs: readonly BacklogSpec[],
  groups: readonly Group[],
): Iterable<{ readonly able: readonly Group[]; readonly specs: readonly BacklogSpec[] }> {
  const parts = new Map<string, { readonly able: readonly Group[]; readonly specs: BacklogSpec[] }>()
  for (const spec of backlogs) {
    const able = groups.filter(({ sample }) => isEquippedFor(sample, spec))
    const name = `${able.map(({ number }) => number).join()} ${spec.queue ?? `/${spec.id}`}`
    if (!parts.has(name)) parts.set(name, { able, specs: [] })
    parts.get(name)!.specs.push(spec)
  }
  return parts.values()
}

/** The demand of all jobs. Those that no worker can run count as one slot, which starts the first worker. */
export function jobDemandOf({ workers, backlogs, demand }: FleetWork): number {
  let [slots, least] = [0, 0]
  for (const spec of backlogs) {
    const own = spec.queue === undefined ? demand([spec]) : 0
    if (own === 0) continue
    least = 1
    if (workers.some(worker => isEquippedFor(worker, spec))) slots += own
  }
  return Math.max(least, slots)
}
