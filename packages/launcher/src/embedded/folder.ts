import { chmodSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { codeOf, forShell, NewerFormatError, nodeDisk, UsageError, type ConclaveError } from '@conclave/core'
import { EmbeddedServerError } from '../embedded-server-error.ts'
import { checkOwnership } from './ownership.ts'

/** Has the Apache ZooKeeper of one of three hubs. Earlier releases take a folder with this name in it for another program's. @internal */
export const PEER_FOLDER = 'hub-server'

/** The path of a file beside the data, with information about the folder's server. @internal */
export function serverFile(
  folder: string,
  ending: 'json' | 'log' | 'settings' | 'sock' | 'starting' | 'store',
): string {
  return join(folder, `conclave-server.${ending}`)
}

/**
 * Throws `UsageError` if no server can ever run on this folder. A server never writes to a folder with other content.
 * The folder need not exist yet.
 *
 * @internal
 */
export async function checkServerFolder(folder: string): Promise<void> {
  let names: string[]
  try {
    names = readdirSync(folder)
  } catch (error) {
    const code = codeOf(error)
    if (code === 'ENOENT') return
    if (code === 'EACCES' || code === 'EPERM') {
      throw new UsageError(`${folder} cannot be read by this user: name another folder for the data`, error)
    }
    throw unusableFolder(folder, error)
  }
  if (names.includes('ensemble.json')) {
    throw new UsageError(
      `${folder} is the folder of an ensemble: 'conclave ensemble status --data ${forShell(folder)}' shows its servers`,
    )
  }
  if (names.includes(PEER_FOLDER))
    throw new UsageError(
      `${folder} belongs to one of three hubs: start it with --peers, and connect with a conclave:// URL`,
    )
  // Most folders are in use or new. For them, do not import the server, because that takes long.
  if (names.length === 0 || names.includes('version-2')) return
  const { foreignFileIn } = await import('@conclave/server')
  const foreign = foreignFileIn(names)
  if (foreign === undefined) return
  throw new UsageError(
    `${folder} is not the data folder of a server (it holds ${foreign}): name an empty or a new one`,
  )
}

/** Like `checkServerFolder`. Also throws `UsageError` if another user may have planted the content or can change it. */
export async function checkOwnServerFolder(folder: string): Promise<void> {
  await checkServerFolder(folder)
  checkOwnership(folder)
}

/**
 * Creates the folder, for this user alone, if it does not exist. Throws `UsageError` if another user created it first.
 *
 * @internal
 */
export async function makeServerFolder(folder: string): Promise<void> {
  try {
    await nodeDisk.makeFolder(folder)
  } catch (error) {
    throw unusableFolder(folder, error)
  }
  checkOwnership(folder)
}

/** Removes other users' access to the folder. They could read secrets there. @internal */
export function closeServerFolder(folder: string): void {
  try {
    chmodSync(folder, 0o700)
  } catch {
    // The folder belongs to root, or its file system has no modes. New files and the socket are still closed to others.
  }
}

/** The error for a folder whose files cannot be read or written. @internal */
export function unusableFolder(folder: string, error: unknown): ConclaveError {
  if (error instanceof NewerFormatError) return error
  const code = codeOf(error)
  if (code === 'EEXIST' || code === 'ENOTDIR') {
    return new UsageError(`${folder} is not a folder: name one for the data of the embedded server`, error)
  }
  if (code === 'EACCES' || code === 'EPERM' || code === 'EROFS') {
    return new UsageError(`${folder} cannot be written to: name another folder for the data`, error)
  }
  if (code === 'ENOENT') {
    return new UsageError(`${folder} cannot be made: name a folder for the data in one that exists`, error)
  }
  if (code === 'ENOSPC' || code === 'EDQUOT') {
    return new EmbeddedServerError(`the disk with ${folder} is full: free some space`, error)
  }
  return new EmbeddedServerError(
    `the embedded server cannot use ${folder}: ${(error as Error).message}`,
    error,
  )
}
