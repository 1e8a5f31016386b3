// What the caller of a restart concludes from the disks of all hosts, before it replaces any replica.

import type { DiskState, FullRestart } from '@conclave/supervisor'

export interface InspectedHost extends DiskState {
  readonly host: string
}

export interface DiskFindings {
  /** Each is a warning, or with `bakeMs` a reason to refuse the restart. */
  readonly obstacles: readonly string[]
  /** See `FullRestart.behind`. */
  readonly behind: NonNullable<FullRestart['behind']>
}

/** `last` is the previous full restart. A canary covers only some hosts, so it compares no links. */
export function checkDisks(
  hosts: readonly InspectedHost[],
  last: FullRestart | undefined,
  isCanary: boolean,
): DiskFindings {
  const { moved, behind } = isCanary ? { moved: [], behind: [] } : compareLinks(hosts, last?.behind ?? [])
  const name = (some: readonly InspectedHost[]): string =>
    some.map(({ host, folder }) => `${host} (${folder})`).join(', ')
  return {
    obstacles: [
      ...(moved.length > 0 && behind.length > 0
        ? [`the link has moved on ${name(moved)}, but not on ${name(behind)}`]
        : []),
      ...hosts.flatMap(({ host, link }) =>
        link === 'missing' ? `on ${host}, the link leads to no folder` : [],
      ),
      ...hosts.flatMap(({ host, goneFolder }) =>
        goneFolder === undefined ? [] : `on ${host}, ${describeGoneFolder(goneFolder)}`,
      ),
    ],
    behind: behind.map(({ host, folder }) => [host, folder]),
  }
}

export function describeGoneFolder(folder: string): string {
  return `the folder ${folder} of the running release is gone, so a rollback cannot work`
}

/** Hosts may name their folders by timestamps, so different names prove nothing. Equal names prove one release. */
function compareLinks(
  hosts: readonly InspectedHost[],
  earlier: NonNullable<FullRestart['behind']>,
): { readonly moved: readonly InspectedHost[]; readonly behind: readonly InspectedHost[] } {
  const linked = hosts.filter(({ link }) => link === 'new' || link === 'rejected' || link === 'same')
  const newest = linked.some(({ link }) => link === 'new') ? 'new' : 'rejected'
  const moved = linked.filter(({ link }) => link === newest)
  const rest = linked.filter(each => !moved.some(({ folder }) => folder === each.folder))
  if (moved.some(({ host }) => !earlier.some(([name]) => name === host))) return { moved, behind: rest }
  // At most the hosts that were behind have moved, so they are catching up.
  const behind = rest.filter(({ host, folder }) =>
    earlier.some(each => each[0] === host && each[1] === folder),
  )
  return { moved: [], behind }
}
