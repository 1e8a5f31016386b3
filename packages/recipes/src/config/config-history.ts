import { isDeepStrictEqual } from 'node:util'
import {
  NoAuthError,
  NodeExistsError,
  NoNodeError,
  RequestTooLargeError,
  type Acl,
  type RequestOptions,
  type ZooKeeper,
} from '@conclave/client'
import { orAborted } from '@conclave/core'
import { childPath, parentPath, Permission } from '@conclave/protocol'
import { decodeRecord, encodeRecord } from '../record-format.ts'
import { versionFromJson, versionToJson, type StoredVersion } from './config-version.ts'
import { textsOf } from './json-members.ts'

/** The limits of each history. Servers keep everything in memory. */
const MAX_VERSIONS = 100
const MAX_BYTES = 4 * 1024 * 1024

/** @internal */
export const HISTORY_ROOT = '/config-history'

/** Matches the start of a stored version, up to the end of its number. `append` writes these two fields first. */
const VERSION_START = /^(\{"format":\d+,"version":")0x[\da-f]+/

/** Returns the znode of an old version under another number, or `undefined` for any other znode. @internal */
export function renumberedVersion(
  path: string,
  data: Buffer | null,
  version: bigint,
): { readonly path: string; readonly data: string } | undefined {
  if (!path.startsWith(`${HISTORY_ROOT}/`) || !/\/[\da-f]{16}$/.test(path)) return undefined
  const text = String(data)
  if (!VERSION_START.test(text)) return undefined
  return {
    path: childPath(parentPath(path), nameOf(version)),
    data: text.replace(VERSION_START, (_, start: string) => `${start}0x${version.toString(16)}`),
  }
}

function nameOf(version: bigint): string {
  return version.toString(16).padStart(16, '0')
}

/** Returns the parent of the old versions. It is not below the value, so that other programs find only values there. */
export function historyPathOf(configPath: string): string {
  return `${HISTORY_ROOT}${configPath}`
}

/**
 * The versions of one configuration, including a copy of the current version. Each has a znode, named after the version
 * in hexadecimal. The znode copies the value's access list at that time, so the history grants no extra read access.
 */
export class ConfigHistory {
  readonly #zk: ZooKeeper
  readonly #path: string

  constructor(zk: ZooKeeper, configPath: string) {
    this.#zk = zk
    this.#path = historyPathOf(configPath)
  }

  /** Creates the parent of the versions if it is missing. `acl` is the access list of the value. */
  async create(acl: readonly Acl[], options: RequestOptions): Promise<void> {
    await this.#zk.ensurePath(parentPath(this.#path), options)
    await ignoring(NodeExistsError, this.#zk.create(this.#path, null, { acl: acl.map(mayAdd), ...options }))
  }

  /** Follows a change of the value's access list, so that nobody else can forge versions for a rollback. */
  async protect(acl: readonly Acl[], options: RequestOptions): Promise<void> {
    const wanted = acl.map(mayAdd)
    const present = await ignoring(NoAuthError, this.#zk.getAcl(this.#path, options))
    if (present === undefined || isDeepStrictEqual(present.acl, wanted)) return
    // If this client lacks the permission, a later writer updates the access list.
    await ignoring(NoAuthError, this.#zk.setAcl(this.#path, wanted, options))
  }

  /** The access list of the newest version. `undefined` if there is none, or if this client may not read it. */
  async newestAcl(options: RequestOptions): Promise<readonly Acl[] | undefined> {
    const [name] = await this.#names(options)
    if (name === undefined) return undefined
    const read = this.#zk.getAcl(this.#pathOf(name), options)
    return (await ignoring(NoAuthError, ignoring(NoNodeError, read)))?.acl
  }

  /** Stores a version if it is missing, and deletes the oldest ones beyond the limits. */
  async append(stored: StoredVersion, acl: readonly Acl[], options: RequestOptions): Promise<void> {
    const names = await this.#names(options)
    const name = nameOf(stored.version)
    if (names.includes(name)) return
    const origin = encodeRecord(versionToJson({ ...stored, value: undefined }))
    // The parsed value may have lost digits that a rollback needs.
    const data = stored.text === undefined ? origin : `${origin.slice(0, -1)},"value":${stored.text}}`
    const created = this.#zk.create(this.#pathOf(name), data, { acl, ...options })
    // A value can be so large that its origin does not fit into the same request.
    await ignoring(NodeExistsError, ignoring(RequestTooLargeError, created))
    await orAborted(this.#prune([name, ...names]), options.signal)
  }

  async #prune(names: readonly string[]): Promise<void> {
    const stats = await Promise.all(
      names.map(name => ignoring(NoAuthError, this.#zk.exists(this.#pathOf(name)))),
    )
    const surplus = names.slice(countWithinLimits(stats.map(stat => stat?.dataLength ?? 0)))
    await Promise.all(surplus.map(name => ignoring(NoNodeError, this.#zk.delete(this.#pathOf(name)))))
  }

  /** The kept versions, newest first. Omits those that this client may not read. A deletion has no `value`. */
  async list(options: RequestOptions): Promise<StoredVersion[]> {
    const names = await this.#names(options)
    const versions = await orAborted(Promise.all(names.map(name => this.#read(name))), options.signal)
    return versions.filter(version => version !== undefined)
  }

  async #read(name: string): Promise<StoredVersion | undefined> {
    const read = this.#zk.getData(this.#pathOf(name))
    const found = await ignoring(NoAuthError, ignoring(NoNodeError, read))
    if (found === undefined) return undefined
    const stored = versionFromJson(decodeRecord(found.data, this.#pathOf(name)))
    return stored && { ...stored, text: textsOf(String(found.data)).get('value') }
  }

  /** The names of the versions, newest first. */
  async #names(options: RequestOptions): Promise<string[]> {
    const found = await ignoring(NoNodeError, this.#zk.getChildren(this.#path, options))
    const names = (found?.children ?? []).filter(name => /^[\da-f]{16}$/.test(name))
    return names.sort().reverse()
  }

  #pathOf(name: string): string {
    return childPath(this.#path, name)
  }
}

/** Returns how many of the newest versions to keep, given their sizes. The newest one always stays. */
export function countWithinLimits(sizesBytes: readonly number[]): number {
  let totalBytes = 0
  const firstBeyond = sizesBytes.findIndex((sizeBytes, index) => {
    totalBytes += sizeBytes
    return index > 0 && (index >= MAX_VERSIONS || totalBytes > MAX_BYTES)
  })
  return firstBeyond === -1 ? sizesBytes.length : firstBeyond
}

/** A client that may write the value may also add versions to its history, and delete the oldest. */
function mayAdd(entry: Acl): Acl {
  if ((entry.perms & Permission.write) === 0) return entry
  return { ...entry, perms: entry.perms | Permission.create | Permission.delete }
}

/** Resolves to `undefined` instead of rejecting with an error of this class. */
async function ignoring<T>(
  ErrorClass: new (...args: never[]) => Error,
  request: Promise<T>,
): Promise<T | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof ErrorClass) return undefined
    throw error
  }
}
