import type { JuteWriter, Stat } from '@conclave/protocol'
import type { AclEntry } from './acl-cache.ts'
import type { Children } from './children.ts'
import type { StoredData } from './data-memory.ts'

/** The `ephemeralOwner` of container znodes. (`EphemeralType.CONTAINER_EPHEMERAL_OWNER`) */
export const CONTAINER_OWNER = -(2n ** 63n)
/** The highest byte of a TTL znode's owner. The lower 40 bits are the time to live. */
const EXTENDED_MASK = 0xff00_0000_0000_0000n
/** The longest possible time to live: about 34 years. */
export const MAX_TTL_MS = 0xff_ffff_ffff

export type OwnerKind = 'none' | 'session' | 'container' | 'ttl'

/** What an `ephemeralOwner` means. */
export function ownerKind(owner: bigint): OwnerKind {
  if (owner === 0n) return 'none'
  if (owner === CONTAINER_OWNER) return 'container'
  return (BigInt.asUintN(64, owner) & EXTENDED_MASK) === EXTENDED_MASK ? 'ttl' : 'session'
}

export function ttlOwner(ttlMs: number): bigint {
  return BigInt.asIntN(64, EXTENDED_MASK | BigInt(ttlMs))
}

export function ttlOfOwner(owner: bigint): number {
  return Number(BigInt.asUintN(40, owner))
}

/** The fields of a znode that was changed, or has children or an owner. Most znodes never need them. */
class Changes {
  owner = 0n
  mzxid: number
  pzxid: number
  mtimeMs: number
  version = 0
  cversion = 0
  aversion = 0
  children: Children | undefined = undefined

  constructor(czxid: number, ctimeMs: number) {
    this.mzxid = czxid
    this.pzxid = czxid
    this.mtimeMs = ctimeMs
  }
}

/** One znode. The fields are those of Apache's `StatPersisted` and what follows from them. */
export class Znode {
  acl: AclEntry
  /** Refers to the data in the tree's `DataMemory`. Use `DataTree.dataOf` to read them. */
  stored: StoredData = null
  /** In bytes. */
  dataLength = 0
  readonly czxid: number
  readonly ctimeMs: number
  /**
   * This znode's part of the tree's digest, as a signed number, which V8 stores without an allocation.
   * `undefined` if the znode was read from a snapshot and its digest was not needed yet.
   */
  digest: number | undefined = undefined
  #changes: Changes | undefined = undefined

  constructor(acl: AclEntry, czxid: number, ctimeMs: number, owner: bigint) {
    this.acl = acl
    this.czxid = czxid
    this.ctimeMs = ctimeMs
    if (owner !== 0n) this.#changed.owner = owner
  }

  get #changed(): Changes {
    return (this.#changes ??= new Changes(this.czxid, this.ctimeMs))
  }

  get owner(): bigint {
    return this.#changes === undefined ? 0n : this.#changes.owner
  }

  get mzxid(): number {
    return this.#changes === undefined ? this.czxid : this.#changes.mzxid
  }

  set mzxid(zxid: number) {
    if (zxid !== this.mzxid) this.#changed.mzxid = zxid
  }

  get pzxid(): number {
    return this.#changes === undefined ? this.czxid : this.#changes.pzxid
  }

  set pzxid(zxid: number) {
    if (zxid !== this.pzxid) this.#changed.pzxid = zxid
  }

  get mtimeMs(): number {
    return this.#changes === undefined ? this.ctimeMs : this.#changes.mtimeMs
  }

  set mtimeMs(timeMs: number) {
    if (timeMs !== this.mtimeMs) this.#changed.mtimeMs = timeMs
  }

  get version(): number {
    return this.#changes === undefined ? 0 : this.#changes.version
  }

  set version(version: number) {
    if (version !== this.version) this.#changed.version = version
  }

  /** Counts only the creations of children. It is also the next sequence number. */
  get cversion(): number {
    return this.#changes === undefined ? 0 : this.#changes.cversion
  }

  set cversion(version: number) {
    if (version !== this.cversion) this.#changed.cversion = version
  }

  get aversion(): number {
    return this.#changes === undefined ? 0 : this.#changes.aversion
  }

  set aversion(version: number) {
    if (version !== this.aversion) this.#changed.aversion = version
  }

  /** Created with the first child. */
  get children(): Children | undefined {
    return this.#changes?.children
  }

  set children(children: Children | undefined) {
    this.#changed.children = children
  }

  get childCount(): number {
    return this.children === undefined ? 0 : this.children.size
  }
}

/**
 * The `cversion` that clients see counts creations and deletions of children. The stored value counts only creations.
 */
export function visibleCversion({ cversion, childCount }: Znode): number {
  return (cversion * 2 - childCount) | 0
}

/** Writes the stat that clients see, as in Apache's `DataNode.copyStat`: `ephemeralOwner` only shows sessions. */
export function writeStat(writer: JuteWriter, znode: Znode): void {
  writer.safeInt64(znode.czxid)
  writer.safeInt64(znode.mzxid)
  writer.safeInt64(znode.ctimeMs)
  writer.safeInt64(znode.mtimeMs)
  writer.int32(znode.version)
  writer.int32(visibleCversion(znode))
  writer.int32(znode.aversion)
  writer.int64(ownerKind(znode.owner) === 'session' ? znode.owner : 0n)
  writer.int32(znode.dataLength)
  writer.int32(znode.childCount)
  writer.safeInt64(znode.pzxid)
}

/** Returns the stat that clients see. */
export function statOf(znode: Znode): Stat {
  const { czxid, mzxid, pzxid, version, aversion, owner, dataLength, childCount: numChildren } = znode
  return {
    czxid: BigInt(czxid),
    mzxid: BigInt(mzxid),
    ctime: znode.ctimeMs,
    mtime: znode.mtimeMs,
    version,
    cversion: visibleCversion(znode),
    aversion,
    ephemeralOwner: ownerKind(owner) === 'session' ? owner : 0n,
    dataLength,
    numChildren,
    pzxid: BigInt(pzxid),
  }
}
