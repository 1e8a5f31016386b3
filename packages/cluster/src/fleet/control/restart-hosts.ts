// Which agents take part in a restart, in which order, and what they cannot do.

import { UsageError } from '@conclave/core'
import type { RestartRecord } from '../records/restart-record.ts'
import { demandUnnamed, namesOf } from './programs.ts'
import { absentHosts } from './releases.ts'
import type { ListedAgent } from './shares.ts'

/** Throws if there is no agent to restart. */
export function chooseAgents(
  all: readonly ListedAgent[],
  cluster: string,
  { name, host }: { readonly name?: string | undefined; readonly host?: string | undefined },
): readonly ListedAgent[] {
  const onHost = all.filter(agent => [undefined, agent.host, agent.agentId].includes(host))
  const agents = onHost.filter(
    ({ program, agentId }) => program === name || (name === undefined && agentId === host),
  )
  const where = host === undefined ? '' : ` on ${host}`
  if (agents.length === 0 && name !== undefined)
    throw new UsageError(
      `no agent${where} runs the program '${name}'; the named programs${where} are: ${namesOf(onHost).join(', ') || 'none'}`,
    )
  if (agents.length === 0 && host !== undefined && namesOf(all).includes(host))
    throw new UsageError(`'${host}' is a program, not a host; write 'conclave restart --name ${host}'`)
  if (agents.length === 0 && host === 'all') demandUnnamed('restart', all)
  if (agents.length === 0) demandUnnamed('restart', onHost)
  if (agents.length === 0)
    throw new UsageError(
      `cluster '${cluster}' has no agent${where}: only the replicas of 'conclave up' can be restarted`,
    )
  return agents
}

/** Broken hosts come first, so that a second try with a bad version costs no replica on another host. A leader's host comes last. */
export function rankOf({ copies }: ListedAgent): number {
  const isBroken = copies.some(
    ({ state, problem }) => state !== 'drained' && (state !== 'up' || problem !== undefined),
  )
  return (isBroken ? 0 : 2) + Number(copies.some(({ leads }) => leads !== undefined))
}

/** Names the hosts that will miss a full restart. The agents also know hosts that have never taken part in one. */
export function absenceWarnings(record: RestartRecord, agents: readonly ListedAgent[]): readonly string[] {
  const earlier = absentHosts(record, agents)
  const seen = new Set(agents.flatMap(({ reports }) => reports?.inspection?.goneHosts ?? []))
  for (const host of [...earlier, ...agents.map(agent => agent.host)]) seen.delete(host)
  return [
    ...earlier.map(
      host => `${host} took part in an earlier restart, but has no agent now, so it misses this one`,
    ),
    ...[...seen].map(host => `${host} had an agent earlier, but has none now, so it misses this restart`),
  ]
}

/** Names the agents that cannot roll back. */
export function limitsOf(agents: readonly ListedAgent[], bakes: boolean): readonly string[] {
  const needsRollback = bakes || agents.some(agent => agent.rollsBack)
  return agents.flatMap(({ host, rollsBack }) =>
    needsRollback && !rollsBack ? `the agent on ${host} cannot roll back: it runs with --no-rollback` : [],
  )
}
