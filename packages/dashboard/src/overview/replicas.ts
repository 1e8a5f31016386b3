// Joins what the view, the agents and the shard maps say about each replica, so that the overview needs only one list.

import type { ClusterView, Fleet, Node, ServiceShards } from '@conclave/gateway'
import { namesOf } from '../live/names.ts'

type Copy = NonNullable<ClusterView['programs']>[number]['copies'][number]

export interface Replica extends Copy {
  readonly condition: string
  readonly port: number | undefined
  readonly restarts: number | undefined
  readonly problem: string | undefined
  /** Whether an operator has drained this replica or its host. A drained worker stays up. */
  readonly isDrained: boolean
  readonly nodes: readonly Node[]
  readonly shards: readonly { readonly service: string; readonly count: number }[]
}

export interface ReplicaSources {
  readonly view: Pick<ClusterView, 'nodes' | 'programs' | 'replicaNames'>
  /** The page polls the fleet and the shards, so they may be missing, or older than the view. */
  readonly fleet?: Fleet | undefined
  readonly shards?: readonly ServiceShards[] | undefined
}

export function replicasOf(copies: readonly Copy[], { view, fleet, shards = [] }: ReplicaSources): Replica[] {
  const nodes = nodesByReplica(view)
  const reports = fleet?.agents.flatMap(({ copies }) => copies) ?? []
  const drained = new Set(fleet?.drained.map(({ name }) => name))
  return copies.map(copy => {
    const { name, host, state, condition = state } = copy
    // During a restart, the old and the new replica can share a name, but not a condition.
    const named = reports.filter(each => each.name === name)
    const current = named.find(each => (each.condition ?? each.state) === condition)
    const report = current ?? (named.length === 1 ? named[0] : undefined)
    const processes = [report?.pid ?? [], report?.childPids ?? []].flat().map(pid => `${host}:${pid}`)
    return {
      ...copy,
      condition,
      port: report?.port,
      restarts: report?.restarts,
      problem: current?.problem,
      isDrained: drained.has(name) || drained.has(host),
      nodes: nodes.get(name) ?? [],
      shards: shards.flatMap(({ service, replicas }) =>
        replicas
          .filter(({ process }) => processes.includes(process))
          .map(({ shards: count }) => ({ service, count })),
      ),
    }
  })
}

/** Groups the nodes by the ID of their replica. The key `undefined` has the nodes that belong to no listed replica. */
export function nodesByReplica(view: ReplicaSources['view']): ReadonlyMap<string | undefined, Node[]> {
  const { full } = namesOf(view)
  const ids = new Set(view.programs?.flatMap(({ copies }) => copies.map(({ name }) => name)))
  const idsByName = new Map([...ids].map(id => [full(id), id]))
  const groups = new Map<string | undefined, Node[]>()
  for (const node of view.nodes) {
    // A replica's further nodes have their own IDs. A dead node has the same name as its replacement.
    const byName = node.state === 'dead' ? undefined : idsByName.get(full(node.id))
    const id = ids.has(node.id) ? node.id : byName
    if (!groups.has(id)) groups.set(id, [])
    groups.get(id)!.push(node)
  }
  return groups
}

/** Names each reason why a node does not take all its tasks. A healthy node has none. */
export function workerProblemsOf(node: Node): string[] {
  if (node.absence !== undefined) return ['absent']
  if (node.state === 'dead' || node.state === 'frozen' || node.state === 'isolated') return [node.state]
  const isUnhealthy = node.isSick || node.healthProblem !== undefined || node.loadError !== undefined
  const states = (node.queues ?? []).map(({ state }) => state)
  return [
    ...(isUnhealthy ? ['unhealthy'] : []),
    ...(['blocked', 'paused'] as const).filter(state => states.includes(state)),
  ]
}

/** Whether the user runs nodes with task modules. Hubs and processes that only call `queue.work` have no `codeVersion`. */
export function runsNodes({ nodes, programs = [] }: ReplicaSources['view']): boolean {
  return (
    programs.some(({ isPlainNodes }) => isPlainNodes) ||
    nodes.some(({ codeVersion }) => codeVersion !== undefined)
  )
}
