import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { codeOf, UsageError, userDataFolder } from '@conclave/core'
import type { Caller } from '../../caller.ts'
import { unpackArchive, type Archive } from './archive.ts'
import { findDamagedFile } from './checksums.ts'
import { fetchJars } from './fetch-jars.ts'
import { RELEASE_FOLDER } from './pinned.ts'
import { makeTreeReadable } from './readable.ts'
import { installationError } from './run-tool.ts'

/**
 * Puts the pinned release into a folder below `parent`, from an archive or a Maven repository, and returns that folder. The
 * folder appears only when it is complete. An existing folder is verified and never changed, because a server may use it.
 * Every user can read a new folder, whatever the umask is.
 *
 * @internal
 */
export async function installRelease(
  parent: string,
  archive: Archive | undefined,
  caller: Caller,
): Promise<string> {
  const folder = resolve(parent, RELEASE_FOLDER)
  if (!existsSync(folder)) {
    const scratch = makeScratchFolder(parent)
    try {
      const target = join(scratch, RELEASE_FOLDER)
      mkdirSync(target)
      if (archive === undefined) await fetchJars(target, caller)
      else await unpackArchive(archive, { scratch, target }, caller.signal)
      makeTreeReadable(target)
      publish(target, folder)
    } finally {
      rmSync(scratch, { recursive: true, force: true })
    }
  }
  const damaged = findDamagedFile(folder)
  if (damaged === undefined) return folder
  throw installationError(`${damaged} in ${folder} is missing or damaged: remove that folder, and try again`)
}

function makeScratchFolder(parent: string): string {
  try {
    const outermost = mkdirSync(resolve(parent), { recursive: true })
    // The user's data folder also has private files.
    if (outermost !== undefined && !isUserDataFolder(parent)) makeTreeReadable(outermost)
    return mkdtempSync(resolve(parent, '.zookeeper-'))
  } catch (error) {
    throw new UsageError(`cannot write Apache ZooKeeper to ${parent} (${codeOf(error)})`, error)
  }
}

function isUserDataFolder(folder: string): boolean {
  try {
    return resolve(folder) === resolve(userDataFolder())
  } catch {
    return false
  }
}

function publish(draft: string, folder: string): void {
  try {
    renameSync(draft, folder)
  } catch (error) {
    // Another process may have been faster.
    if (!existsSync(folder)) throw error
  }
}
