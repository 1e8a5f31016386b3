// Each `up` describes itself in a file of the user's data folder, so that commands in other folders can find it.

import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { isRecord, isStillRunning, parseJson, userDataFolder, type ProcessIdentity } from '@conclave/core'

const EXTENSION = '.agent'

export interface AgentEntry {
  readonly format: 1
  readonly id: string
  /** Several machines may share a home folder. */
  readonly host: string
  readonly process: ProcessIdentity
  /** The names of its programs. Empty for an unnamed program. */
  readonly programs: readonly string[]
  /** The value of `--name` beside an ecosystem file. */
  readonly alias?: string | undefined
  /** Its ecosystem file, with its links unresolved. Absent if it has none. */
  readonly file?: string | undefined
  /** The folder in which `up` runs, and then those of its file and its apps. Their links are unresolved. */
  readonly folders: readonly string[]
  /** The real paths of these folders at its start. */
  readonly firstFolders: readonly string[]
  /** See `serversNameOf`. */
  readonly servers: string
  readonly cluster: string
  readonly clientConfig?: string | undefined
  /** The control port with its key. */
  readonly control: string
  /** Set for a detached agent. */
  readonly log?: string | undefined
  /** systemd has started it, and would start it again. */
  readonly isService?: boolean | undefined
}

export function agentsFolder(env: NodeJS.ProcessEnv = process.env): string {
  return join(userDataFolder(env), '.agents')
}

/** Returns a function that removes the entry. Throws if the folder is not writable. */
export function writeEntry(entry: AgentEntry): () => void {
  const path = join(agentsFolder(), entry.id + EXTENSION)
  mkdirSync(agentsFolder(), { recursive: true, mode: 0o700 })
  writeFileSync(`${path}.draft`, JSON.stringify(entry), { mode: 0o600 })
  renameSync(`${path}.draft`, path)
  return () => remove(path)
}

/** Lists the entries of this host whose processes run, the oldest first, and removes those of dead processes. */
export function readEntries(folder?: string): readonly AgentEntry[] {
  return attempt(() => readdirSync((folder ??= agentsFolder())), [])
    .filter(name => name.endsWith(EXTENSION))
    .sort()
    .flatMap(name => {
      const path = join(folder!, name)
      const entry = attempt(() => parseJson(readFileSync(path)), undefined)
      if (!isEntry(entry) || entry.host !== hostname()) return []
      if (isStillRunning(entry.process)) return [entry]
      remove(path)
      return []
    })
}

/** Returns a text such as `web, worker in /srv/shop (pid 4711)`. */
export function describeEntry({ programs, folders, process: { pid } }: AgentEntry): string {
  return `${programs.join(', ') || 'an unnamed program'} in ${folders[0]} (pid ${pid})`
}

export function isEntry(value: unknown): value is AgentEntry {
  if (!isRecord(value) || value['format'] !== 1 || !isRecord(value['process'])) return false
  const { programs, folders, firstFolders, servers, cluster, control } = value
  const isTexts = (list: unknown): boolean =>
    Array.isArray(list) && list.every(each => typeof each === 'string')
  return (
    [programs, folders, firstFolders, [servers, cluster, control]].every(isTexts) &&
    Number(value['process']['pid']) > 0
  )
}

function remove(path: string): void {
  attempt(() => rmSync(path), undefined)
}

/** A missing or read-only home folder must not stop a command. */
export function attempt<Value>(work: () => Value, otherwise: Value): Value {
  try {
    return work()
  } catch {
    return otherwise
  }
}
