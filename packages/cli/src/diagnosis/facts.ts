import { withNamedProblem, type ProblemFacts } from '@conclave/cluster'
import type { ObservedStatus } from './live-status.ts'

/** Hands a status to the diagnosis. With `usesNames`, the problems of programs call replicas by their names. */
export function factsOf(status: ObservedStatus, usesNames: boolean): ProblemFacts {
  const { programs, jobs, elections = [], shards = [] } = status
  return {
    ...status,
    connection: 'connected',
    programs: usesNames ? programs?.map(withNamedProblem) : programs,
    nodes: nodesOf(status),
    jobs: jobs.toReversed(),
    hasServices: elections.length + shards.length > 0,
  }
}

function nodesOf({ reports, silent, leader, workers }: ObservedStatus): ProblemFacts['nodes'] {
  const sick = new Set(reports.flatMap(({ sickWorkers }) => sickWorkers))
  // The leader's complaint explains the silence of these nodes.
  const unreachable = new Set(workers.flatMap(each => (each.unreachable === undefined ? [] : each.nodeId)))
  const roleOf = (id: string): 'leader' | 'worker' => (id === leader?.nodeId ? 'leader' : 'worker')
  return [
    ...reports.map(({ nodeId: id, host, role, isStandIn, isLeaving, loadError, healthProblem }) => ({
      id,
      host,
      role: role === 'leader' ? role : roleOf(id),
      state: isLeaving ? ('leaving' as const) : ('up' as const),
      isStandIn,
      isSick: sick.has(id),
      loadError,
      healthProblem,
    })),
    ...silent
      .filter(id => !unreachable.has(id))
      .map(id => ({ id, role: roleOf(id), state: 'frozen' as const })),
  ]
}
