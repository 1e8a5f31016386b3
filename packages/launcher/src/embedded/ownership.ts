import { lstatSync, readdirSync, readlinkSync, realpathSync, statSync, type Stats } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { UsageError } from '@conclave/core'

/** The files that a server reads, and the files that identify its process. */
const SERVER_FILES = /^(version-2|conclave-server\..*)$/

const OTHERS_WRITE = 0o002
const GROUP_WRITES = 0o020
const OTHERS_ENTER = 0o011

/**
 * Throws `UsageError` if another user may have planted a data folder or a file in it, or can change them. That user
 * could receive passwords, and choose the process that `server stop` ends. The folder need not exist yet.
 *
 * @internal
 */
export function checkOwnership(folder: string, user: number | undefined = process.getuid?.()): void {
  // Windows has no user ids.
  if (user === undefined) return
  checkWay(resolve(folder), user)
  const stats = statSync(folder, { throwIfNoEntry: false })
  if (stats === undefined) return
  checkOwner(folder, stats, user)
  checkWriters(folder, stats)
  for (const name of readdirSync(folder).filter(found => SERVER_FILES.test(found))) {
    const path = join(folder, name)
    const entry = lstatSync(path, { throwIfNoEntry: false })
    // A server that is shutting down may have removed the file.
    if (entry === undefined) continue
    checkOwner(path, entry, user)
    if ((stats.mode & OTHERS_ENTER) !== 0 && !entry.isSymbolicLink()) checkWriters(path, entry)
  }
}

/** If everybody can write to a folder, such as `/tmp`, any user may have planted the next part of the path. */
function checkWay(path: string, user: number): void {
  const parent = dirname(path)
  if (parent === path) return
  checkWay(parent, user)
  const entry = lstatSync(path, { throwIfNoEntry: false })
  if (entry === undefined) return
  if ((statSync(parent).mode & OTHERS_WRITE) !== 0) checkOwner(path, entry, user)
  if (entry.isSymbolicLink()) checkWay(resolve(realpathSync(parent), readlinkSync(path)), user)
}

/** Everybody has to trust root. */
function checkOwner(path: string, { uid }: Stats, user: number): void {
  if (uid === 0 || uid === user) return
  throw new UsageError(
    `${path} belongs to another user (id ${uid}): name a folder of your own, or run this as that user`,
  )
}

function checkWriters(path: string, stats: Stats): void {
  if (!canOthersWrite(stats)) return
  throw new UsageError(
    `other users can write to ${path}: take that right from them ('chmod go-w'), or name a new folder`,
  )
}

/** By convention, the group with its user's own id has no other members. Root's group is as trustworthy as root. */
export function canOthersWrite({ mode, uid, gid }: Pick<Stats, 'mode' | 'uid' | 'gid'>): boolean {
  const isSharedGroup = gid !== uid && gid !== 0
  return (mode & OTHERS_WRITE) !== 0 || ((mode & GROUP_WRITES) !== 0 && isSharedGroup)
}
