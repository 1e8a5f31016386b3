import {
  explainOwner,
  findFolderOwner,
  formatEndpoint,
  isStillRunning,
  isUnixSocket,
  nodeDisk,
  placeOfOwner,
  siteOf,
  UsageError,
  type FolderOwner,
  type ProcessIdentity,
} from '@conclave/core'
import type { ServerAddress } from '@conclave/server'
import { readServerAddress } from './address.ts'
import { checkOwnServerFolder, checkServerFolder } from './folder.ts'

/** The live server process of a data folder. @internal */
export interface FoundServer {
  readonly identity: ProcessIdentity
  /** Where the server listens. Absent while it loads its data, and just before it exits. */
  readonly address?: ServerAddress
  /** Present if the server runs in another container or on another machine. Its pid then means nothing here. */
  readonly remote?: FolderOwner
  /** The folder whose lock the server holds. */
  readonly folder?: string
}

/**
 * Finds the process that serves a folder, or is about to. Ignores other processes that got its pid, and files damaged
 * by a power failure. Returns `undefined` if there is none. Throws `UsageError` if no server can ever run on this
 * folder, or if nothing proves whether its server has ended.
 *
 * @internal
 */
export async function findServer(folder: string): Promise<FoundServer | undefined> {
  await checkServerFolder(folder)
  const owner = await findFolderOwner(nodeDisk, folder)
  if (owner?.verdict === 'unknown') throw new UsageError(explainOwner(folder, owner))
  const address = readServerAddress(folder)
  if (owner === undefined) {
    // A server of 0.4.0 or earlier goes on after the loss of its lock file.
    const isOldServer = address !== undefined && address.lockId === undefined && isStillRunning(address)
    // Whether a socket's server belongs to this folder, or to its original, only the lock file can show.
    return isOldServer && !isUnixSocket(address) ? { identity: address, address } : undefined
  }
  return {
    identity: owner,
    folder,
    ...(address !== undefined && isAddressOf(owner, address) ? { address } : {}),
    ...(owner.verdict === 'elsewhere' ? { remote: owner } : {}),
  }
}

function isAddressOf(owner: FolderOwner, { lockId, pid, incarnation }: ServerAddress): boolean {
  return lockId === undefined ? pid === owner.pid && incarnation === owner.incarnation : lockId === owner.id
}

/** Throws `UsageError` if the server's address leads elsewhere from here, possibly to the server of another folder. */
export function checkReachable(folder: string, { address, remote }: FoundServer): void {
  if (remote === undefined || address === undefined) return
  const [ours, theirs] = [siteOf(folder), remote.site]
  // A server that names no site was found through this kernel.
  const isOnThisKernel = theirs === undefined || theirs.boot === ours.boot
  const isShared = isUnixSocket(address)
    ? theirs === undefined || theirs.device === ours.device
    : theirs?.networkNamespace === ours.networkNamespace
  if (isOnThisKernel && isShared) return
  const remedy = isUnixSocket(address)
    ? "give it a port there with 'conclave server', and connect to that"
    : `connect to its port ${address.port}`
  throw new UsageError(
    `the server of ${folder} runs ${placeOfOwner(remote)}, and cannot be reached through the folder: ${remedy}`,
  )
}

/** Like `findServer`, for callers that act on the answer. Throws `UsageError` if another user may have planted it. @internal */
export async function findOwnServer(folder: string): Promise<FoundServer | undefined> {
  await checkOwnServerFolder(folder)
  return findServer(folder)
}

/** `process 123, at 127.0.0.1:2181`. @internal */
export function describeServer({ identity, address, remote }: FoundServer): string {
  const where = address === undefined ? 'which does not listen' : `at ${formatEndpoint(address)}`
  return `process ${identity.pid}${remote === undefined ? '' : ` ${placeOfOwner(remote)}`}, ${where}`
}
