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

/** Whether the agent belongs to the project in `cwd`, also after a link such as `current` has moved. */
export function belongsTo({ folders, firstFolders }: AgentEntry, cwd: string): boolean {
  const project = projectOf(cwd)
  return [...folders.map(realPathOf), ...firstFolders].some(folder =>
    project === undefined ? pathBelow(folder, cwd) !== undefined : projectOf(folder) === project,
  )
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
  const own = named.filter(entry => belongsTo(entry, cwd))
  return own.length > 0 || projectOf(cwd) !== undefined ? own : named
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
