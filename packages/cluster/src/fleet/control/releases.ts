// The rules by which hosts and callers compare and record releases.

import { describeComparison, describeRelease, type FullRestart } from '@conclave/supervisor'
import type { ReleaseInfo, RolloutInfo } from '../records/agent-record.ts'
import type { RestartRecord } from '../records/restart-record.ts'
import { comparisonOf, hasSuspect } from './restart-bake.ts'
import type { ListedAgent } from './shares.ts'

/** The record keeps absent hosts, because they may return. Containers have a new host name at each start. */
const MAX_ABSENT_HOSTS = 100

/** The releases of an agent's replicas that are up and have their places. */
export function releasesOf({ copies }: ListedAgent): readonly ReleaseInfo[] {
  return copies.flatMap(({ state, isOnTrial, release }) =>
    state === 'up' && !isOnTrial && release ? release : [],
  )
}

/** A release with the replicas that run it. */
export interface RunningRelease extends ReleaseInfo {
  /** The folder and the start of the restart ID, as views show them. */
  readonly label: string
  readonly replicas: number
  readonly hosts: readonly string[]
}

/** Groups the replicas that are up by their release, the most common first. */
export function runningReleases(agents: readonly ListedAgent[]): readonly RunningRelease[] {
  const groups = new Map<string, RunningRelease>()
  for (const agent of agents)
    for (const release of releasesOf(agent)) {
      const label = describeRelease(release)
      const { replicas = 0, hosts = [] } = groups.get(label) ?? {}
      groups.set(label, {
        ...release,
        label,
        replicas: replicas + 1,
        hosts: [...new Set([...hosts, agent.host])],
      })
    }
  return [...groups.values()].sort((a, b) => b.replicas - a.replicas)
}

/** Returns a sentence such as `Now 4 replicas run v41 on a, b; 2 replicas run v42 on c`. */
export function describeRunning(agents: readonly ListedAgent[]): string {
  const parts = runningReleases(agents).map(({ replicas, hosts, label }) => {
    const subject = replicas === 1 ? '1 replica runs' : `${replicas} replicas run`
    return `${subject} ${label} on ${hosts.join(', ')}`
  })
  const old = new Set(agents.flatMap(({ host, rollsBack }) => (rollsBack === undefined ? host : [])))
  if (old.size > 0) parts.push(`an unknown release runs on ${[...old].join(', ')}`)
  return `Now ${parts.join('; ') || 'no replica is up'}`
}

/** Sums up the restart that runs on these hosts. In a rollback, `replaced` counts the replicas that are back. */
export function rolloutOf(agents: readonly ListedAgent[], desired: number): RolloutInfo | undefined {
  const rollouts = agents.flatMap(({ rollout }) => rollout ?? [])
  const { restartId, phase } = rollouts.find(each => each.phase === 'rollingBack') ?? rollouts[0] ?? {}
  if (restartId === undefined) return undefined
  const isBack = phase === 'rollingBack'
  const replaced = agents.flatMap(releasesOf).filter(each => (each.restartId === restartId) !== isBack).length
  return { restartId, phase: isBack ? phase : 'replacing', replaced, total: desired }
}

/** A restart that judges its release by real traffic. */
export interface BakeInfo {
  /** When the restart will be committed, in milliseconds since the Unix epoch. Absent while it replaces replicas. */
  readonly endsAtMs?: number | undefined
  /** The failure rates of the new replicas and those before the restart, for people. */
  readonly message: string
}

/** Returns `undefined` unless this rollout bakes. */
export function bakeOf(
  agents: readonly ListedAgent[],
  { restartId, phase }: RolloutInfo,
): BakeInfo | undefined {
  const baking = agents.filter(({ reports }) => reports?.bake?.id === restartId)
  if (phase === 'rollingBack' || baking.length === 0) return undefined
  const [endsAtMs] = baking.flatMap(({ reports }) => reports!.bakeEndsAtMs ?? [])
  const rates = describeComparison(comparisonOf(baking, restartId))
  return {
    endsAtMs,
    message: hasSuspect(baking, restartId) ? `${rates}; the restart awaits a verdict` : rates,
  }
}

/** Adds a restart that these agents have passed. */
export function withRestart(
  record: RestartRecord,
  { id, isCanary, behind = [] }: Pick<FullRestart, 'id' | 'behind'> & { readonly isCanary: boolean },
  agents: readonly ListedAgent[],
): RestartRecord {
  const hosts = new Set(agents.map(({ host }) => host))
  const others = record.hosts.filter(([host]) => !hosts.has(host))
  const deployed = agents.flatMap(releasesOf).filter(({ restartId }) => restartId === id)
  const [folder, another] = new Set(deployed.map(release => release.folder))
  return {
    ...record,
    last: isCanary
      ? record.last
      : { id, folder: another === undefined ? folder : undefined, ...(behind.length > 0 && { behind }) },
    hosts: [
      ...(isCanary ? others : others.slice(-MAX_ABSENT_HOSTS)),
      ...[...hosts].map(host => [host, id] as const),
    ],
  }
}

/** The hosts that took part in the previous full restart or in a later canary, and have no agent now. */
export function absentHosts(
  { last, hosts }: RestartRecord,
  agents: readonly ListedAgent[],
): readonly string[] {
  const first = hosts.findIndex(([, id]) => id === last?.id)
  return hosts
    .slice(Math.max(0, first))
    .map(([host]) => host)
    .filter(host => !agents.some(agent => agent.host === host))
}

/**
 * Returns the restart to which the files of a newly started agent belong. Only their folder's name can tell, so the agent cannot
 * notice a change in place that it has missed.
 */
export function restartIdAtStart(
  {
    host,
    folder,
    comparesFolders,
  }: { readonly host: string; readonly folder: string; readonly comparesFolders: boolean },
  { last, hosts }: RestartRecord,
  others: readonly ReleaseInfo[],
): string | undefined {
  const alike = others.filter(release => release.folder === folder && !release.isCanary)
  if (alike.length > 0) return (alike.find(({ restartId }) => restartId === last?.id) ?? alike[0]!).restartId
  if (last === undefined || (last.folder ?? folder) === folder) return last?.id
  const hasMissed = hosts.some(([name, id]) => name === host && id !== last.id)
  return comparesFolders || hasMissed ? undefined : last.id
}
