import { uptime } from 'node:os'
import { resolve } from 'node:path'
import type { Disk } from '../../disk.ts'
import { codeOf } from '../../errors.ts'
import { acceptFormat } from '../../format-version.ts'
import { nodeClock } from '../node-clock.ts'
import { isStillRunning, type ProcessIdentity } from '../process-identity.ts'
import { askKernelLock, type KernelLockKind } from './kernel-lock.ts'
import { verdictOfOldOwner } from './old-owner.ts'
import { siteOf, type Site } from './site.ts'
import { verdictOf, type Verdict } from './verdict.ts'

export const UNFINISHED = '.tmp'

/** docs/reference/rules/formats.md lists the versions. Lock files up to 0.5.0 name none. */
export const LOCK_FORMAT = 1

/** The name of the lock that guards the data. A folder can have further locks with other names. */
export const DATA_LOCK = 'lock'

/** The content of a lock file. */
export interface LockFileRecord extends ProcessIdentity {
  readonly id: string
  readonly startedAt: string
  /** Absent in lock files up to 0.4.0. */
  readonly site?: Site
  readonly kernelLock?: Exclude<KernelLockKind, 'pipe'> | undefined
  /** The lock of Windows. */
  readonly hasPipe?: boolean
}

/** A process that holds a folder's lock, has held it, or is about to. @internal */
export interface FolderOwner extends LockFileRecord {
  readonly file: string
  readonly verdict: Verdict
}

export function lockPrefix(name: string): string {
  return `conclave-server.${name}.`
}

/** A socket must not have the prefix of lock files. The name is short, as socket paths must be. */
export function socketPath(folder: string, id: string): string {
  return resolve(folder, `conclave-server.${id.slice(-12)}`)
}

/** Returns what the kernel holds for the lock with this file. */
export function kernelLockPath(kind: KernelLockKind, folder: string, id: string, file: string): string {
  if (kind === 'pipe') return `\\\\.\\pipe\\conclave-${id}`
  return kind === 'socket' ? socketPath(folder, id) : file
}

export async function lockIds(disk: Disk, folder: string, name: string): Promise<string[]> {
  const files = await disk.list(folder).catch((error: unknown) => {
    if (codeOf(error) === 'ENOENT') return []
    throw error
  })
  const prefix = lockPrefix(name)
  return files
    .filter(file => file.startsWith(prefix) && !file.endsWith(UNFINISHED))
    .map(file => file.slice(prefix.length))
}

/**
 * Returns the owner of a folder's data, unless all owners are proven to be gone. Changes nothing. Throws `NewerFormatError`.
 *
 * @internal
 */
export async function findFolderOwner(disk: Disk, folder: string): Promise<FolderOwner | undefined> {
  let first: FolderOwner | undefined
  for (const id of await lockIds(disk, folder, DATA_LOCK)) {
    const owner = await readOwner(disk, folder, `${folder}/${lockPrefix(DATA_LOCK)}${id}`)
    if (owner !== undefined && (first === undefined || isBefore(owner, first))) first = owner
  }
  return first
}

/** Returns `undefined` if the owner is gone. Throws `NewerFormatError`, because nothing here can judge such an owner. */
export async function readOwner(disk: Disk, folder: string, file: string): Promise<FolderOwner | undefined> {
  const claim = await readClaim(disk, file)
  if (claim === undefined) return undefined
  const verdict = await judge(folder, file, claim)
  return verdict === 'gone' ? undefined : { ...claim, file, verdict }
}

async function judge(folder: string, file: string, claim: LockFileRecord): Promise<Verdict> {
  const { site: theirs, id, startedAt } = claim
  const kind = claim.hasPipe === true ? 'pipe' : claim.kernelLock
  const ours = siteOf(folder)
  if (theirs === undefined) return verdictOfOldOwner(folder, claim, ours)
  const isPidRunning = isStillRunning(claim)
  const kernelLock =
    kind === undefined ? 'unknown' : await askKernelLock(kind, kernelLockPath(kind, folder, id, file))
  const predatesBoot = Date.parse(startedAt) < nodeClock.wallMs() - uptime() * 1_000
  return verdictOf({ ours, theirs, kernelLock, isPidRunning, predatesBoot })
}

/** Returns `undefined` if the file was just removed, or if a power failure has damaged it. A live owner's file is whole. */
async function readClaim(disk: Disk, path: string): Promise<LockFileRecord | undefined> {
  try {
    const file = await disk.open(path, 'read')
    try {
      const bytes = Buffer.alloc(await file.sizeBytes())
      const json: unknown = JSON.parse(bytes.toString('utf8', 0, await file.read(bytes, 0)))
      const claim = acceptFormat(json, LOCK_FORMAT, `the lock file ${path}`) as LockFileRecord | null
      // A signal to the pid 0 or -1 would go to many processes.
      return claim !== null && Number.isInteger(claim.pid) && claim.pid > 0 ? claim : undefined
    } finally {
      await file.close()
    }
  } catch (error) {
    if (error instanceof SyntaxError || codeOf(error) === 'ENOENT') return undefined
    throw error
  }
}

/** The holder started before all contenders, unless the clock was set back. Then a contender retries until it gives up. */
export function isBefore(a: LockFileRecord, b: LockFileRecord): boolean {
  return a.startedAt < b.startedAt || (a.startedAt === b.startedAt && a.id < b.id)
}

/** Says where an owner runs whose pid is not valid here. @internal */
export function placeOfOwner({ site }: FolderOwner): string {
  return `in another container or on another machine${site === undefined ? '' : ` (${site.host})`}`
}

/** Says why a folder is not available, and what to do. @internal */
export function explainOwner(
  folder: string,
  owner: FolderOwner,
  kind: 'server' | 'command' = 'server',
): string {
  const who = `the ${kind} with process id ${owner.pid}`
  if (owner.verdict === 'here') return `${folder} is in use by ${who}`
  const remote = `${who} ${placeOfOwner(owner)}`
  if (owner.verdict === 'elsewhere') return `${folder} is in use by ${remote}: stop it there first`
  return `${folder} was locked by ${remote}, and nothing here can prove that it has ended: stop it, or make sure that it is gone and delete ${owner.file}`
}
