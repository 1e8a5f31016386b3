import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { codeOf, UsageError } from '@conclave/core'
import { lockEnsemble } from '../embedded/lock.ts'
import { checkOwnership } from '../embedded/ownership.ts'
import type { EnsembleServer } from './zoo-cfg.ts'

/** The folder with the data, the log and the address of one server. @internal */
export function folderOfServer(folder: string, id: number): string {
  return join(folder, `server-${id}`)
}

function ensembleFile(folder: string): string {
  return join(folder, 'ensemble.json')
}

/**
 * Reads the servers of the ensemble in a folder. Returns `undefined` if there is none. Throws `UsageError` if another user
 * could have chosen the processes that the folder names.
 *
 * @internal
 */
export function readServers(folder: string): readonly EnsembleServer[] | undefined {
  try {
    checkOwnership(folder)
    return JSON.parse(readFileSync(ensembleFile(folder), 'utf8')) as readonly EnsembleServer[]
  } catch (error) {
    // A file instead of a folder contains no ensemble. The code that uses the folder reports that error.
    if (codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR') return undefined
    if (error instanceof UsageError) throw error
    throw new UsageError(`${ensembleFile(folder)} cannot be read: name another folder with --data`, error)
  }
}

export function writeServers(folder: string, servers: readonly EnsembleServer[]): void {
  // Waiting clients read the file at any moment.
  const draft = join(folder, 'conclave-server.draft')
  writeFileSync(draft, JSON.stringify(servers, undefined, 2), { mode: 0o600, flush: true })
  renameSync(draft, ensembleFile(folder))
}

export function removeServers(folder: string): void {
  rmSync(ensembleFile(folder), { force: true })
}

/**
 * Runs `action` while no other process starts servers of the same folder. Creates the folder if necessary. Throws
 * `UsageError` if the folder has other content.
 *
 * @internal
 */
export async function whileClaimed<T>(
  folder: string,
  signal: AbortSignal,
  action: () => Promise<T>,
): Promise<T> {
  checkContent(folder)
  await using _lock = await lockEnsemble(folder, signal)
  return await action()
}

function checkContent(folder: string): void {
  let names: readonly string[]
  try {
    names = readdirSync(folder)
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return
    throw new UsageError(
      `${folder} cannot be used (${codeOf(error)}): name another folder with --data`,
      error,
    )
  }
  // Another command may have locked the folder, to create the ensemble.
  if (
    names.includes(basename(ensembleFile(folder))) ||
    names.every(name => name.startsWith('conclave-server.'))
  )
    return
  throw new UsageError(`${folder} has other content: name an empty or new folder with --data`)
}
