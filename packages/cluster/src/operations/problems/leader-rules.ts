import { isHubNode } from '../../base/znodes/layout.ts'
import type { NodeFacts, ProblemFacts } from './facts.ts'
import { ADVISORY, ofCluster, type ProblemRule } from './problem.ts'

const isLeading = ({ role, state }: NodeFacts): boolean => role === 'leader' && state !== 'dead'
export const isStandingIn = ({ isStandIn, state }: NodeFacts): boolean =>
  isStandIn === true && state !== 'dead'

/** The servers may name a leader that has died, or one that has never reported to this view. */
function hasLeader({ nodes = [], leader }: ProblemFacts): boolean {
  return nodes.some(isLeading) || (!!leader && !nodes.some(({ id }) => id === leader.nodeId))
}

/** A cluster needs no leader if only programs or services run, and nothing runs or awaits tasks. */
function needsLeader(facts: ProblemFacts): boolean {
  const { nodes = [], agents = [], workers = [], partitions = [], jobs = [], queues = [] } = facts
  if (queues === null || [nodes, workers, jobs, queues, partitions].some(({ length }) => length > 0))
    return true
  if (agents.length > 0) return !agents.every(({ runsService }) => runsService)
  return !facts.mayBeUnused && !facts.hasServices && (facts.serviceProblems ?? []).length === 0
}

/** It changes no exit code, because an operator may have stopped all nodes. Hubs report it as a risk themselves. */
export const noLeader: ProblemRule = facts => {
  if (facts.nodes === undefined || facts.nodes.some(isStandingIn) || hasLeader(facts)) return undefined
  if (!needsLeader(facts)) return undefined
  return ofCluster(
    'noLeader',
    {
      severity: 'critical',
      isAdvisory: true,
      message: 'no node leads the queues and jobs, so no task starts',
      advice:
        facts.hubs === undefined
          ? "Start a worker, or run 'conclave join'. If nodes run, read their logs."
          : 'Solve the problems of the hubs, and read their logs.',
    },
    { title: 'No node leads', detail: 'Running tasks continue, and the others wait for a leader.' },
  )
}

export const queuesUnserved: ProblemRule = facts => {
  if (facts.queues !== null || !hasLeader(facts)) return undefined
  return ofCluster(
    'queuesUnserved',
    {
      ...ADVISORY,
      message: 'no leader answers for the queues',
      advice: "Read the leader's log, and check that this machine can reach the leader's port.",
    },
    {
      title: 'The leader does not answer for the queues',
      detail: 'It may run a release without queues, or this gateway cannot connect to it.',
    },
  )
}

/** Counts the leader, because it runs tasks when no other node can. Hubs run none. */
function areAllWorkersDrained({ drained = [], workers = [], nodes = [] }: ProblemFacts): boolean {
  const names = new Set(drained.map(({ name }) => name))
  const all = [
    ...workers.map(({ nodeId, host }) => ({ id: nodeId, host })),
    ...nodes.filter(isLeading),
  ].filter(({ id }) => !isHubNode(id))
  return all.length > 0 && all.every(({ id, host = '' }) => names.has(id) || names.has(host))
}

export const workersDrained: ProblemRule = facts => {
  if (!areAllWorkersDrained(facts)) return undefined
  return ofCluster(
    'workersDrained',
    {
      ...ADVISORY,
      message: 'all workers are drained, so no task starts',
      advice: "End a drain with 'conclave drain --undo', or start another worker.",
    },
    { title: 'All workers are drained', detail: 'No task starts.' },
  )
}
