import { onNextTurn } from '@conclave/core'
import type { TermObjects } from '../../../storage/store/term-objects.ts'
import { awaitedLater } from '../../../base/znodes/in-parallel.ts'
import type { ArchiveLimits } from '../../archive/archive-machine.ts'
import { encodeBundle, groupPages, type MovingPage } from '../../archive/bundle.ts'
import {
  encodeContents,
  isNamed,
  newVolume,
  type BlockEntry,
  type BundleEntry,
  type Contents,
  type IndexName,
} from '../../archive/contents.ts'
import { IndexBlock } from '../../archive/index-block.ts'
import { mergeIndexes } from '../../archive/index-merge.ts'
import type { IdRanges } from '../../ledger/structures/id-ranges.ts'
import type { Copies, Volume } from '../../ledger/outcomes/outcome-volumes.ts'
import type { VolumeReader } from './volume-reader.ts'

/** How many blocks of an index are on their way to the store. */
const BLOCKS_IN_FLIGHT = 4
/** The index of keys is large and rarely read. Larger blocks save requests in each move and merge. */
const KEY_BLOCK_FACTOR = 4

export interface OpenVolume {
  readonly volume: Volume
  readonly contents: Contents
}

/** One of the tables that become an index. */
interface Source {
  /** See `mergeIndexes`. */
  readonly positions: readonly (number | undefined)[]
  readonly blocks: (index: IndexName) => Iterator<IndexBlock, void> | AsyncIterator<IndexBlock, void>
}

/** Writes the objects of new volumes. They mean nothing until the ledger names the volume. */
export class VolumeWriter {
  readonly #objects: Pick<TermObjects, 'write'>
  readonly #reader: VolumeReader
  readonly #limits: ArchiveLimits

  constructor(objects: Pick<TermObjects, 'write'>, reader: VolumeReader, limits: ArchiveLimits) {
    this.#objects = objects
    this.#reader = reader
    this.#limits = limits
  }

  async write(pages: readonly MovingPage[], nowMs: number): Promise<OpenVolume> {
    const sources: Source[] = []
    const bundles: Promise<BundleEntry>[] = []
    for (const group of groupPages(pages, this.#limits.bundleBytes)) {
      const { data, summary, ids, keyHashes } = encodeBundle(group)
      const entry = { ...summary, bytes: data.length, firstId: ids[0]!, lastId: ids.at(-1)! }
      const tables = { ids: IndexBlock.of(ids), keys: IndexBlock.of(keyHashes) }
      sources.push({
        positions: [bundles.length],
        blocks: index => [tables[index]].filter(({ length }) => length > 0).values(),
      })
      bundles.push(awaitedLater(this.#objects.write(data).then(object => ({ ...entry, object }))))
      await new Promise<void>(onNextTurn)
    }
    return this.#writeVolume(await Promise.all(bundles), sources, nowMs)
  }

  /** The new volume takes over the bundles. Resolves to `undefined` if there are none. */
  async merge(volumes: readonly OpenVolume[], nowMs: number): Promise<OpenVolume | undefined> {
    const bundles: BundleEntry[] = []
    const sources = volumes.map((open): Source => ({
      positions: open.contents.bundles.map(each =>
        isNamed(open.volume, each) ? bundles.push(each) - 1 : undefined,
      ),
      blocks: index => this.#blocksOf(open, index),
    }))
    return bundles.length === 0 ? undefined : this.#writeVolume(bundles, sources, nowMs)
  }

  /** Writes new contents for the same indexes. Resolves to `undefined` if no bundle is left. */
  async replaceBundles(
    { volume, contents: old }: OpenVolume,
    replacements: ReadonlyMap<BundleEntry, BundleEntry | undefined>,
  ): Promise<OpenVolume | undefined> {
    const next = old.bundles.map(each =>
      replacements.has(each) || !isNamed(volume, each) ? replacements.get(each) : each,
    )
    const kept = next.filter(each => each !== undefined)
    if (kept.length === 0) return undefined
    // An expired entry holds the position of each bundle that is gone.
    const contents = {
      ...old,
      bundles: old.bundles.map((each, at) => next[at] ?? { ...each, tallies: [], expiresAtMs: 0 }),
    }
    const data = encodeContents(contents)
    const written = {
      copies: await this.#writeTwice(data),
      bytes: data.length,
      ids: volume.ids,
      atMs: volume.writtenAtMs,
    }
    const { indexed, weight } = volume
    return { volume: { ...newVolume({ ...old, bundles: kept }, written), indexed, weight }, contents }
  }

  async *#blocksOf({ volume, contents }: OpenVolume, index: IndexName): AsyncGenerator<IndexBlock, void> {
    for (const entry of contents[index]) {
      const block = await this.#reader.block(volume, entry)
      this.#reader.forget(entry.copies)
      if (block !== undefined) yield block
    }
  }

  async #writeVolume(
    bundles: readonly BundleEntry[],
    sources: readonly Source[],
    atMs: number,
  ): Promise<OpenVolume> {
    const [ids, keys] = await Promise.all([
      this.#writeIndex('ids', sources),
      this.#writeIndex('keys', sources),
    ])
    const contents: Contents = { bundles, ids: ids.blocks, keys: keys.blocks }
    const data = encodeContents(contents)
    const copies = await this.#writeTwice(data)
    return { volume: newVolume(contents, { copies, bytes: data.length, ids: ids.ranges, atMs }), contents }
  }

  async #writeIndex(
    index: IndexName,
    sources: readonly Source[],
  ): Promise<{ readonly blocks: BlockEntry[]; readonly ranges: IdRanges }> {
    const tables = sources.map(({ blocks }) => blocks(index))
    const merge = mergeIndexes(
      sources.map(({ positions }) => positions),
      this.#limits.blockRows * (index === 'keys' ? KEY_BLOCK_FACTOR : 1),
    )
    const blocks: Promise<BlockEntry>[] = []
    let step = merge.next()
    while (step.done !== true) {
      if (step.value.type === 'read') {
        const next = await tables[step.value.source]!.next()
        step = merge.next(next.done === true ? undefined : next.value)
        continue
      }
      const { block, first, last } = step.value
      const data = block.encode()
      const entry = { bytes: data.length, first, last }
      blocks.push(awaitedLater(this.#writeTwice(data).then(copies => ({ ...entry, copies }))))
      await (blocks.at(-BLOCKS_IN_FLIGHT) ?? new Promise<void>(onNextTurn))
      step = merge.next()
    }
    return { blocks: await Promise.all(blocks), ranges: step.value }
  }

  #writeTwice(data: Buffer): Promise<Copies> {
    return Promise.all([this.#objects.write(data), this.#objects.write(data)])
  }
}
