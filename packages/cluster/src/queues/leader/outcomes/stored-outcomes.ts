import { onNextTurn, type Clock } from '@conclave/core'
import { outcomesIn } from '../../archive/bundle.ts'
import {
  isNamed,
  type BlockEntry,
  type BundleEntry,
  type Contents,
  type IndexName,
} from '../../archive/contents.ts'
import type { IndexBlock } from '../../archive/index-block.ts'
import type { Amendments } from '../../ledger/outcomes/amendments.ts'
import { between, coversAny } from '../../ledger/structures/id-ranges.ts'
import type { Ledger } from '../../ledger/ledger.ts'
import { hashKey } from '../../ledger/outcomes/outcome-summary.ts'
import type { Volume } from '../../ledger/outcomes/outcome-volumes.ts'
import type { Outcome } from '../../ledger/outcomes/outcome.ts'
import { StoreUnavailableError } from '../../model/errors.ts'
import { withinStoreTime, type StoreView } from '../cold/store-time.ts'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import type { VolumeReader } from './volume-reader.ts'

export interface StoredOutcomesOptions {
  readonly ledger: Pick<Ledger, 'archive'>
  readonly reader: VolumeReader
  readonly objects: StoreView
  readonly clock: Clock
  /** See `ArchiveLimits`. */
  readonly scanBytes: number
  /** The time of the queues. */
  readonly now: () => number
}

/** A bundle, and the wanted ids or key hashes that it contains. */
export interface Located {
  readonly volume: Volume
  readonly bundle: BundleEntry
  readonly numbers: number[]
}

/** Reads the outcomes in the store for questions. Each method throws `StoreUnavailableError`. */
export class StoredOutcomes {
  readonly scanBytes: number
  readonly amendments: Amendments
  readonly #options: StoredOutcomesOptions

  constructor(options: StoredOutcomesOptions) {
    this.scanBytes = options.scanBytes
    this.amendments = options.ledger.archive.amendments
    this.#options = options
  }

  /** The unexpired volumes, the newest first. Their objects stay during `OutcomeArchive.reading`. */
  get volumes(): Volume[] {
    const nowMs = this.amendments.horizonAt(this.#options.now())
    return this.#options.ledger.archive.volumes.filter(({ expiresAtMs }) => expiresAtMs > nowMs).reverse()
  }

  /** Reports each bundle's outcomes as they arrive. An unreadable object throws only at the end. */
  async find(
    volumes: readonly Volume[],
    ids: Float64Array,
    needs: (located: Located) => boolean,
    onFound: (outcomes: readonly Outcome[]) => void,
  ): Promise<void> {
    let failure: StoreUnavailableError | undefined
    const note = (error: unknown): never[] => {
      if (!(error instanceof StoreUnavailableError) || this.#options.objects.trouble !== undefined)
        throw error
      failure ??= error
      return []
    }
    const covering = volumes.filter(volume => coversAny(volume.ids, ids))
    const located = await inParallel(covering, volume => this.#locateIn(volume, 'ids', ids).catch(note))
    await inParallel(located.flat().filter(needs), ({ volume, bundle, numbers }) =>
      this.outcomes(volume, bundle, Float64Array.from(numbers).sort()).then(onFound, note),
    )
    if (failure !== undefined) throw failure
  }

  /** Returns the bundles that may have this key. */
  async bundlesWithKey(volume: Volume, key: string): Promise<BundleEntry[]> {
    return (await this.#locateIn(volume, 'keys', Float64Array.of(hashKey(key)))).map(({ bundle }) => bundle)
  }

  /** Damaged contents count as empty. */
  async contents(volume: Volume): Promise<Contents> {
    return (
      (await this.#inTime(this.#options.reader.contents(volume), volume.contents)) ?? {
        bundles: [],
        ids: [],
        keys: [],
      }
    )
  }

  block(volume: Volume, entry: BlockEntry): Promise<IndexBlock | undefined> {
    return this.#inTime(this.#options.reader.block(volume, entry), entry.copies)
  }

  /** Returns the outcomes of a bundle that have these sorted ids, or all. */
  async outcomes(volume: Volume, bundle: BundleEntry, ids?: Float64Array): Promise<Outcome[]> {
    const pages = await this.#inTime(this.#options.reader.bundle(volume, bundle), [bundle.object])
    // A cached bundle needs no I/O, and the leader must get its turn between two bundles.
    await new Promise<void>(onNextTurn)
    return outcomesIn(pages ?? [], bundle.object, ids).map(this.amendments.apply)
  }

  isKept(volume: Volume, bundle: BundleEntry): boolean {
    return isNamed(volume, bundle) && bundle.expiresAtMs > this.amendments.horizonAt(this.#options.now())
  }

  async #locateIn(volume: Volume, index: IndexName, sorted: Float64Array): Promise<Located[]> {
    const contents = await this.contents(volume)
    const located = new Map<BundleEntry, Located>()
    const entries = contents[index].filter(({ first, last }) => coversAny([[first, last]], sorted))
    await inParallel(entries, async entry => {
      const block = await this.block(volume, entry)
      for (const number of between(sorted, entry.first, entry.last))
        for (const position of block?.bundlesWith(number) ?? []) {
          const bundle = contents.bundles[position]!
          if (!located.has(bundle)) located.set(bundle, { volume, bundle, numbers: [] })
          located.get(bundle)!.numbers.push(number)
        }
    })
    return [...located.values()].filter(({ bundle }) => this.isKept(volume, bundle))
  }

  #inTime<T>(read: Promise<T>, copies: readonly string[]): Promise<T> {
    return withinStoreTime(read, this.#options.objects, this.#options.clock, copies)
  }
}
