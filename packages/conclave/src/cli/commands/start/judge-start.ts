import type { ClusterStatus } from '@conclave/cluster'

/** A start has failed after this many new failures. */
const MAX_FAILURES = 3

/** Returns `undefined` while the outcome of a start is open. */
export function judgeStart(
  status: ClusterStatus,
  before: ClusterStatus,
  name: string,
): { readonly ready: number; readonly agents: number } | { readonly failure: string } | undefined {
  const [program, earlier] = [status, before].map(({ programs }) =>
    programs?.find(each => each.name === name),
  )
  const agents = status.agents.filter(agent => agent.program === name)
  if (program === undefined || agents.length === 0) return { ready: 0, agents: 0 }
  if (program.isStopped || agents.some(({ isStopped }) => isStopped)) return undefined
  if (program.ready >= program.desired) return { ready: program.ready, agents: agents.length }
  const failure = program.lastFailure ?? program.problem
  const hasFailed =
    program.failures - (earlier?.failures ?? 0) >= MAX_FAILURES ||
    agents.every(({ host }) => status.drained.some(each => each.name === host))
  return hasFailed && failure !== undefined ? { failure } : undefined
}
