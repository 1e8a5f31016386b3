import type { ClusterStatus } from '@conclave/cluster'

/** A start has failed after this many new failures. */
const MAX_FAILURES = 3

export type StartOutcome =
  | { readonly ready: number; readonly agents: number; readonly failures: number }
  | { readonly failure: string }

/** Returns `undefined` while the outcome of a start is open. */
export function judgeStart(
  status: ClusterStatus,
  before: ClusterStatus,
  name: string,
): StartOutcome | undefined {
  const [program, earlier] = [status, before].map(({ programs }) =>
    programs?.find(each => each.name === name),
  )
  const agents = status.agents.filter(agent => agent.program === name)
  if (program === undefined || agents.length === 0) return { ready: 0, agents: 0, failures: 0 }
  if (program.isStopped || agents.some(({ isStopped }) => isStopped)) return undefined
  const { ready, desired, failures, lastFailure, problem, waiting = 0 } = program
  if (failures - (earlier?.failures ?? 0) >= MAX_FAILURES && lastFailure !== undefined)
    return { failure: lastFailure }
  if (ready + waiting >= desired) return { ready, agents: agents.length, failures }
  const isDrained = agents.every(({ host }) => status.drained.some(each => each.name === host))
  return isDrained && problem !== undefined ? { failure: problem } : undefined
}
