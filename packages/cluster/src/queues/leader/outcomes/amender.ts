import { onNextTurn } from '@conclave/core'
import { inParallel } from '../../../base/znodes/in-parallel.ts'
import type { ArchiveMachine } from '../../archive/archive-machine.ts'
import { amendPage, encodeBundle, type LoosePage } from '../../archive/bundle.ts'
import { isNamed, objectsOf, type BundleEntry } from '../../archive/contents.ts'
import type { Amendments } from '../../ledger/outcomes/amendments.ts'
import { between, coversAny } from '../../ledger/structures/id-ranges.ts'
import { scanOutcomes, type Tally } from '../../ledger/outcomes/outcome-summary.ts'
import type { Volume } from '../../ledger/outcomes/outcome-volumes.ts'
import type { OutcomePage } from '../../ledger/outcomes/outcome.ts'
import type { ServiceContext } from '../records/service-context.ts'
import type { OutcomeArchive } from './outcome-archive.ts'
import type { VolumeReader } from './volume-reader.ts'
import type { OpenVolume, VolumeWriter } from './volume-writer.ts'

const BUNDLES_IN_FLIGHT = 4

export interface AmenderParts extends Pick<ServiceContext, 'ledger' | 'objects'> {
  readonly archive: OutcomeArchive
  readonly machine: ArchiveMachine
  readonly reader: VolumeReader
  readonly writer: VolumeWriter
  readonly now: () => number
  /** Lets a fold delete these objects and pages. */
  readonly free: (objects: readonly string[], pages?: readonly number[]) => void
}

/** Writes the `Amendments` into the pages and the bundles. That erases the bytes of removed outcomes. */
export class Amender {
  readonly #parts: AmenderParts
  readonly #amendments: Amendments

  constructor(parts: AmenderParts) {
    this.#parts = parts
    this.#amendments = parts.ledger.archive.amendments
  }

  /** Until `onPagesDone`, no page may move to the store. Later pages and volumes need no amendment. */
  async run(onPagesDone: () => void): Promise<void> {
    const { ledger, archive, free } = this.#parts
    const [pending, ids] = [this.#amendments.store(), this.#amendments.removedIds]
    for (const page of [...ledger.outcomePages]) await this.#amendPage(page, ids)
    const names = ledger.archive.volumes.map(({ contents }) => contents[0])
    onPagesDone()
    for (const name of names) await this.#amendVolume(name, ids)
    archive.retireAllBut(ledger.outcomePages)
    await archive.afterReaders()
    this.#amendments.settle(pending)
    free([])
  }

  async #amendPage(page: OutcomePage, ids: Float64Array): Promise<void> {
    const { archive, machine, free } = this.#parts
    if (!this.#amendments.changesRetentionOf(page.queue) && !archive.mayHave(page.number, ids)) return
    const pages = await archive.use(page.number, (data, path) => this.#amended({ page, data }, path))
    const packed = pages && machine.replacePage(page, pages)
    if (packed === undefined) return
    archive.addPages(packed)
    free([], [page.number])
  }

  /** Each bundle keeps its position, so the indexes stay as they are. */
  async #amendVolume(name: string, ids: Float64Array): Promise<void> {
    const { ledger, machine, reader, writer, free } = this.#parts
    const volume = ledger.archive.volumes.find(({ contents }) => contents[0] === name)
    if (volume === undefined || !(this.#amendments.hasRetentions || coversAny(volume.ids, ids))) return
    const contents = await reader.contents(volume)
    if (contents === undefined) return
    const touched = await this.#touchedIn({ volume, contents }, ids)
    const amended = await inParallel(touched, bundle => this.#amendBundle(volume, bundle), BUNDLES_IN_FLIGHT)
    if (amended.every((bundle, at) => bundle === touched[at])) return
    const next = await writer.replaceBundles(
      { volume, contents },
      new Map(touched.map((bundle, at) => [bundle, amended[at]])),
    )
    const [before, after] = [objectsOf(volume, contents), next ? objectsOf(next.volume, next.contents) : []]
    if (!machine.isCurrent([volume])) {
      // A repair has changed the volume meanwhile.
      free(without(after, before))
      return this.#amendVolume(name, ids)
    }
    machine.replace([volume], next?.volume)
    free(without(before, after))
  }

  async #touchedIn({ volume, contents }: OpenVolume, ids: Float64Array): Promise<BundleEntry[]> {
    const positions = new Set<number>()
    for (const entry of contents.ids) {
      const own = between(ids, entry.first, entry.last)
      const block = own.length === 0 ? undefined : await this.#parts.reader.block(volume, entry)
      for (const id of own) for (const position of block?.bundlesWith(id) ?? []) positions.add(position)
    }
    const isRetimed = ({ name }: Tally): boolean => this.#amendments.changesRetentionOf(name.queue)
    return contents.bundles.filter(
      (bundle, at) => isNamed(volume, bundle) && (positions.has(at) || bundle.tallies.some(isRetimed)),
    )
  }

  /** Resolves to the same entry if nothing changes, and to `undefined` if no outcome is left. */
  async #amendBundle(volume: Volume, bundle: BundleEntry): Promise<BundleEntry | undefined> {
    const { reader, objects } = this.#parts
    const before = (await reader.bundle(volume, bundle)) ?? []
    await new Promise<void>(onNextTurn)
    const amended = before.map(page => this.#amended(page, bundle.object))
    if (amended.every(pages => pages === undefined)) return bundle
    const pages = before.flatMap((page, at) => amended[at] ?? page)
    if (pages.length === 0) return undefined
    const { data, summary } = encodeBundle(
      pages.map(page => ({ ...page, scanned: scanOutcomes(page.data, bundle.object) })),
    )
    return { ...bundle, ...summary, bytes: data.length, object: await objects.write(data), isAmended: true }
  }

  #amended(page: LoosePage, path: string): LoosePage[] | undefined {
    return amendPage(page, path, { amendments: this.#amendments, nowMs: this.#parts.now() })
  }
}

export function without(names: readonly string[], others: readonly string[]): string[] {
  const excluded = new Set(others)
  return names.filter(name => !excluded.has(name))
}
