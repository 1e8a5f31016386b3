import { describeRelease, type FullRestart, type ReleaseInfo } from './status.ts'

/** Mixed releases are a problem after this time without a restart. Until then, a deployment by other means may be under way. */
export const MIXED_RELEASES_MS = 30_000

/** What an agent knows about the releases of the other hosts. */
export interface FleetReleases {
  readonly last: FullRestart | undefined
  /** The releases of their replicas that are up. */
  readonly others: readonly ReleaseInfo[]
  /** Whether the name of this host's folder identifies a release, as behind a link such as `current`. */
  readonly comparesFolders: boolean
  /** Whether a restart or a rollback runs on any host. */
  readonly isRestarting: boolean
  /** The names of the folders that they have rejected, or are trying in a restart. */
  readonly rejected?: readonly string[] | undefined
  /** The folders of this host in `FullRestart.behind`. */
  readonly behind?: readonly string[] | undefined
}

/** Tells lasting mixed releases from a deployment. The agent judges this itself, because an observer sees only one moment. */
export class MixedReleases {
  #sinceMs: number | undefined

  /** Returns the problem, if there is one. */
  judge(own: readonly ReleaseInfo[], fleet: FleetReleases, nowMs: number): string | undefined {
    const conflict = fleet.isRestarting ? undefined : findConflict(own, fleet)
    this.#sinceMs = conflict === undefined ? undefined : (this.#sinceMs ?? nowMs)
    if (conflict === undefined || nowMs - this.#sinceMs! < MIXED_RELEASES_MS) return undefined
    const [mine, theirs] = conflict.map(describeRelease)
    return `releases are mixed: a replica runs ${mine}, and another runs ${theirs}`
  }
}

/** Returns the problem of a host that the last restart has left with its old folder. All hosts then have the same restart ID. */
export function findUnmovedLink(
  own: readonly ReleaseInfo[],
  { behind = [], others, isRestarting }: FleetReleases,
): string | undefined {
  const mine = isRestarting ? undefined : own.find(({ folder }) => behind.includes(folder))
  const theirs = mine && others.find(({ folder }) => folder !== mine.folder)
  return (
    theirs &&
    `releases are mixed: a replica runs ${mine.folder}, and another runs ${theirs.folder}; move the link on all hosts, and restart the program`
  )
}

/** Hosts may name their folders differently, so restart IDs come first. The hosts that differ from the last restart report. */
function findConflict(
  own: readonly ReleaseInfo[],
  { last, others, comparesFolders }: FleetReleases,
): readonly [ReleaseInfo, ReleaseInfo] | undefined {
  const [first] = own
  if (first === undefined) return undefined
  const sibling = own.find(
    ({ restartId, folder }) => restartId !== first.restartId || folder !== first.folder,
  )
  if (sibling !== undefined) return [first, sibling]
  if (first.isCanary || (last !== undefined && first.restartId === last.id)) return undefined
  const differs = ({ restartId, folder }: ReleaseInfo): boolean =>
    restartId !== first.restartId || (restartId === undefined && comparesFolders && folder !== first.folder)
  const other = others.find(release => !release.isCanary && differs(release))
  return other && [first, other]
}
