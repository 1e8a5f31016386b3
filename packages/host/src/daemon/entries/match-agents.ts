// The rules by which a command chooses among the agents of this host.

import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathBelow, realPathOf } from '@conclave/core'
import type { AgentEntry } from './agent-entries.ts'
import { areSameServers } from './servers-name.ts'

/** A folder with one of these files is the root of a project. */
const PROJECT_FILES = [
  'package.json',
  'pyproject.toml',
  'requirements.txt',
  'go.mod',
  'Cargo.toml',
  'Gemfile',
  'composer.json',
  'pom.xml',
]

export function runs({ programs, alias }: AgentEntry, name: string | undefined): boolean {
  return name === undefined || alias === name || programs.includes(name)
}

/** The real paths of an agent's folders, also after a link such as `current` has moved. */
function foldersOf({ folders, firstFolders }: AgentEntry): readonly string[] {
  return [...folders.map(realPathOf), ...firstFolders]
}

/** Returns the agents with the nearest folder at or above `cwd`, within its project. With `isStrict`, a folder above must be that project's root. */
export function agentsOfFolder(
  entries: readonly AgentEntry[],
  cwd: string,
  isStrict: boolean,
): readonly AgentEntry[] {
  const project = projectOf(cwd)
  const counts = (folder: string): boolean =>
    folder === cwd ||
    (isStrict ? folder === project : pathBelow(folder, cwd) !== undefined && projectOf(folder) === project)
  const depths = entries.map(entry =>
    Math.max(
      ...foldersOf(entry)
        .filter(counts)
        .map(({ length }) => length),
    ),
  )
  return entries.filter((_, index) => depths[index] === Math.max(0, ...depths))
}

/**
 * Returns the agents that a command in `cwd` means. Inside a project, the agents of other projects never count, because that
 * project may have its own program of this name.
 */
export function matchAgents(
  entries: readonly AgentEntry[],
  name: string | undefined,
  cwd: string,
): readonly AgentEntry[] {
  const named = entries.filter(entry => runs(entry, name))
  const own = agentsOfFolder(named, cwd, false)
  const project = projectOf(cwd)
  if (own.length > 0) return own
  return named.filter(
    entry => project === undefined || foldersOf(entry).some(folder => projectOf(folder) === project),
  )
}

/** Whether a command in `cwd` may change the agent's program without naming it. `home` is a real path. */
export function isInReach(entry: AgentEntry, cwd: string, home: string | undefined): boolean {
  const project = projectOf(cwd)
  const contains = (outer: string, inner: string | undefined): boolean =>
    inner !== undefined && pathBelow(outer, inner) !== undefined
  return (
    cwd === home ||
    // A link such as `current` may lead out of the folder that contains it.
    entry.folders.some(folder => contains(cwd, realPathOf(dirname(folder)))) ||
    foldersOf(entry).some(
      folder =>
        contains(cwd, folder) ||
        (contains(folder, cwd) && !contains(folder, home)) ||
        (project !== undefined && projectOf(folder) === project),
    )
  )
}

/** Returns the agents that run one of these programs for the same cluster. After a link has moved, one folder has two embedded servers. */
export function rivalsOf(
  self: AgentEntry,
  entries: readonly AgentEntry[],
): readonly { readonly rival: AgentEntry; readonly name: string }[] {
  return entries.flatMap(rival => {
    const name = self.programs.find(each => rival.programs.includes(each))
    const isSameFolder = realPathOf(rival.folders[0]!) === self.firstFolders[0]
    const hasMoved = isSameFolder && rival.firstFolders[0] !== self.firstFolders[0]
    const isRival =
      rival.id !== self.id &&
      rival.cluster === self.cluster &&
      (areSameServers(rival.servers, self.servers) || hasMoved)
    return isRival && name !== undefined ? { rival, name } : []
  })
}

function projectOf(from: string): string | undefined {
  for (let folder = from; ; folder = dirname(folder)) {
    if (PROJECT_FILES.some(file => existsSync(join(folder, file)))) return folder
    if (folder === dirname(folder)) return undefined
  }
}
