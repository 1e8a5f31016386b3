// The rules by which hosts and callers compare and record releases.

import type { ReleaseInfo } from '../../base/members/agent-record.ts'
import type { RestartRecord } from '../../base/znodes/restart-record.ts'
import type { ListedAgent } from './shares.ts'

/** The record keeps absent hosts, because they may return. Containers have a new host name at each start. */
const MAX_ABSENT_HOSTS = 100

/** Returns a text such as `v42 (restart 1f3a9c07)`. @internal */
export function describeRelease({ folder, restartId }: ReleaseInfo): string {
  return restartId === undefined ? folder : `${folder} (restart ${restartId.slice(0, 8)})`
}

/** The releases of an agent's replicas that are up and have their places. */
export function releasesOf({ copies }: ListedAgent): readonly ReleaseInfo[] {
  return copies.flatMap(({ state, isOnTrial, release }) =>
    state === 'up' && !isOnTrial && release ? release : [],
  )
}

/** Returns a sentence such as `Now 4 replicas run v41 on a, b; 2 replicas run v42 on c`. */
export function describeRunning(agents: readonly ListedAgent[]): string {
  const hostsByRelease = new Map<string, string[]>()
  for (const { host, copies } of agents)
    for (const { state, release } of copies) {
      const text = release === undefined ? 'an unknown release' : describeRelease(release)
      if (state === 'up') hostsByRelease.set(text, [...(hostsByRelease.get(text) ?? []), host])
    }
  const parts = [...hostsByRelease].map(
    ([text, hosts]) =>
      `${hosts.length === 1 ? '1 replica runs' : `${hosts.length} replicas run`} ${text} on ${[...new Set(hosts)].join(', ')}`,
  )
  return `Now ${parts.join('; ') || 'no replica is up'}`
}

/** Adds a restart that these agents have passed. */
export function withRestart(
  record: RestartRecord,
  { id, isCanary }: { readonly id: string; readonly isCanary: boolean },
  agents: readonly ListedAgent[],
): RestartRecord {
  const hosts = new Set(agents.map(({ host }) => host))
  const others = record.hosts.filter(([host]) => !hosts.has(host))
  const deployed = agents.flatMap(releasesOf).filter(({ restartId }) => restartId === id)
  const [folder, another] = new Set(deployed.map(release => release.folder))
  return {
    last: isCanary ? record.last : { id, folder: another === undefined ? folder : undefined },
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
