import { unescape } from 'node:querystring'
import { promisify } from 'node:util'
import { deflateRaw, inflateRaw } from 'node:zlib'
import type { ZooKeeper } from '@conclave/client'
import { baseName } from '@conclave/protocol'
import { UnusedValues, type UnusedValuesOptions } from '../store/unused-values.ts'
import { deleteTree } from '../../base/znodes/deletion.ts'
import { CHANGED, type Damage } from '../../base/znodes/damage.ts'
import { ignoring } from '../../base/znodes/ignoring.ts'
import type { ClusterLayout, ClusterZnodes } from '../../base/znodes/layout.ts'
import { listPaths } from '../../base/znodes/requests.ts'
import { untilAnswered } from '../../base/znodes/until-answered.ts'
import { concat, hashOf } from './stored-values.ts'
import type { ValueKey } from './value-reference.ts'

/** The limit for all copies together, because the servers keep them in memory. */
export const MAX_SERVER_COPY_BYTES = 64 * 1024 * 1024
/** A smaller copy counts with this size, so that the names of all copies fit into one reply. */
const MIN_COUNTED_BYTES = 32 * 1024
/** Parts are small, because Apache's server keeps its last 500 transactions in its heap. */
const PART_BYTES = 128 * 1024
/** A larger value is refused at once, because compression would hardly shrink it enough. */
const MAX_RAW_BYTES = 8 * MAX_SERVER_COPY_BYTES

/** The copy of one value: a znode whose name has these fields, and whose children are the parts. */
interface Copy {
  readonly path: string
  readonly owner: string
  readonly hash: string
  readonly storedBytes: number
}

/** `full`: other copies take up the room. `tooLarge`: the value would not fit even alone. */
export type CopyOutcome = 'kept' | 'full' | 'tooLarge'

/** Keeps compressed copies of large values on the servers, for values that only one host has. */
export class ServerCopies {
  readonly #zk: ZooKeeper
  readonly #layout: ClusterLayout
  readonly #folder: string
  #unused: UnusedValues<Copy> | undefined

  constructor({ zk, layout }: ClusterZnodes) {
    this.#zk = zk
    this.#layout = layout
    this.#folder = layout.valueCopies
  }

  /** Stores a copy, unless all copies would then exceed `maxBytes`. */
  async keep(
    owner: string,
    { hash, bytes }: ValueKey,
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    {
      maxBytes = MAX_SERVER_COPY_BYTES,
      signal,
    }: { maxBytes?: number; signal?: AbortSignal | undefined } = {},
  ): Promise<CopyOutcome> {
    if (bytes > MAX_RAW_BYTES) return 'tooLarge'
    if (bytesOf(await this.list(signal)) + MIN_COUNTED_BYTES > maxBytes) return 'full'
    const data = await promisify(deflateRaw)(await concat(chunks), { level: 1 })
    if (data.length > maxBytes) return 'tooLarge'
    const path = `${this.#folder}/${encodeURIComponent(owner)}.${hash}.${data.length}`
    // Create the znode first. Its name has the size, and so reserves the room: concurrent writers count each
    // other.
    await untilAnswered(this.#zk, () => this.#zk.ensurePath(path), signal)
    const copies = await this.list(signal)
    const isBegun = (await untilAnswered(this.#zk, () => this.#zk.exists(path), signal))?.numChildren !== 0
    if (!isBegun && bytesOf(copies) > maxBytes) {
      // Give up the reservation. The delete fails if another writer of the same value has added a part meanwhile.
      await untilAnswered(this.#zk, () => this.#zk.delete(path)).catch(ignoring('NO_NODE', 'NOT_EMPTY'))
      return 'full'
    }
    for (let at = 0; at < data.length; at += PART_BYTES) {
      const create = (): Promise<unknown> =>
        this.#zk.create(`${path}/${at / PART_BYTES}`, data.subarray(at, at + PART_BYTES))
      await untilAnswered(this.#zk, create, signal).catch(ignoring('NODE_EXISTS'))
    }
    return 'kept'
  }

  /** Resolves to `undefined` if there is no whole and intact copy. */
  async read(
    owner: string,
    { hash }: Pick<ValueKey, 'hash'>,
    signal?: AbortSignal,
  ): Promise<Buffer | undefined> {
    const copy = (await this.list(signal)).find(each => each.owner === owner && each.hash === hash)
    if (copy === undefined) return undefined
    const parts: Buffer[] = []
    for (let at = 0; at < copy.storedBytes; at += PART_BYTES) {
      const read = (): ReturnType<ZooKeeper['getData']> => this.#zk.getData(`${copy.path}/${at / PART_BYTES}`)
      const part = (await untilAnswered(this.#zk, read, signal).catch(ignoring('NO_NODE')))?.data
      if (part === undefined || part === null) return undefined
      parts.push(part)
    }
    const value = await promisify(inflateRaw)(Buffer.concat(parts), { maxOutputLength: MAX_RAW_BYTES }).catch(
      () => undefined,
    )
    return value && hashOf(value) === hash ? value : undefined
  }

  /**
   * Reads all copies. It skips an incomplete copy from which no part was deleted, because a node may still be writing
   * it.
   */
  async findDamage(signal: AbortSignal | undefined): Promise<Damage[]> {
    const found: Damage[] = []
    for (const { path, owner, hash, storedBytes } of await this.list(signal)) {
      const stat = await this.#zk.exists(path)
      if (stat === null) continue
      const isWhole = stat.numChildren >= storedBytes / PART_BYTES
      if (!isWhole && stat.cversion === stat.numChildren) continue
      if ((await this.read(owner, { hash }, signal)) !== undefined) continue
      // Skip a copy whose parts have changed during the read, because a node may be removing it.
      if ((await this.#zk.exists(path))?.pzxid !== stat.pzxid) continue
      const lost = 'a copy of a large value, which then exists only on its host'
      found.push({ path, problem: isWhole ? CHANGED : 'lacks a part', lost })
    }
    return found
  }

  /** Removes the copies whose owners are gone. Resolves to whether it has removed any. */
  async sweep(unusedOwners: UnusedValuesOptions<Copy>['unusedOwners']): Promise<boolean> {
    const [zk, layout] = [this.#zk, this.#layout]
    const copies = await this.list()
    if (copies.length === 0) return false
    this.#unused ??= new UnusedValues({
      zk,
      layout,
      unusedOwners,
      readTail: copy => this.read(copy.owner, copy),
    })
    const { unused, holds, check } = await this.#unused.among(copies)
    if (unused.length === 0 || !(await holds())) return false
    const remove = async ({ path }: Copy): Promise<void> =>
      deleteTree(zk, { ...(await zk.getData(path)), path, identity: [] }, ops => zk.multi([check, ...ops]))
    for (const copy of unused) await remove(copy).catch(ignoring('NO_NODE'))
    return true
  }

  async list(signal?: AbortSignal): Promise<Copy[]> {
    const paths = await untilAnswered(this.#zk, () => listPaths(this.#zk, this.#folder), signal)
    return paths.flatMap(path => {
      const [, owner, hash, storedBytes] = /^(.+)\.([\da-f]{64})\.(\d+)$/.exec(baseName(path)) ?? []
      if (owner === undefined) return []
      return { path, owner: unescape(owner), hash: hash!, storedBytes: Number(storedBytes) }
    })
  }
}

function bytesOf(copies: readonly Copy[]): number {
  return copies.reduce((sum, { storedBytes }) => sum + Math.max(storedBytes, MIN_COUNTED_BYTES), 0)
}
