import { UsageError } from '@conclave/core'
import type { BlockEntry, BundleEntry } from '../../archive/contents.ts'
import type { EndedPage, Position } from '../../admin/search/ended-page.ts'
import { mayMatch, type Query } from '../../admin/search/ended-query.ts'
import { overlaps } from '../../admin/search/task-matching.ts'
import { firstAbove } from '../../ledger/id-ranges.ts'
import type { Summary } from '../../ledger/outcome-summary.ts'
import type { Volume } from '../../ledger/outcome-volumes.ts'
import type { Outcome } from '../../ledger/outcome.ts'
import { inParallel } from '../outcomes/in-parallel.ts'
import type { StoredOutcomes } from '../outcomes/stored-outcomes.ts'

/** Reading this many bundles costs no more than finding out which of them comes first. */
const FEW_BUNDLES = 2

/** An object that a list may need. Its outcomes are all behind `bound`. */
type Lead = { readonly bound: Position; readonly volume: Volume } & (
  | { readonly type: 'contents' }
  | {
      readonly type: 'block'
      readonly block: BlockEntry
      readonly bundles: readonly (BundleEntry | undefined)[]
    }
  | { readonly type: 'bundle'; readonly bundle: BundleEntry }
)

/** One question about the outcomes in the store. Create it within `OutcomeArchive.reading`. It throws `StoreUnavailableError`. */
export class StoredSearch {
  readonly #stored: StoredOutcomes
  readonly #query: Query
  readonly #leadMs: number
  readonly #volumes: readonly Volume[]

  /** For `leadMs`, see `QueuePorts`. */
  constructor(stored: StoredOutcomes, query: Query, leadMs: number) {
    this.#stored = stored
    this.#query = query
    this.#leadMs = leadMs
    this.#volumes = stored.volumes.filter(({ firstMs, lastMs }) =>
      overlaps(query.filter, firstMs - leadMs, lastMs - leadMs),
    )
  }

  /** Reads the bundles that may have matches, except those that `takeWhole` accepts. Throws `UsageError` if they are too many. */
  async scan(
    gather: (outcomes: readonly Outcome[]) => void,
    takeWhole?: (summary: Summary) => boolean,
  ): Promise<void> {
    const lists = await inParallel(this.#volumes, async volume =>
      (await this.#bundlesOf(volume))
        .filter(bundle => takeWhole?.(bundle) !== true)
        .map(bundle => ({ volume, bundle })),
    )
    const unknown = lists.flat()
    const { scanBytes } = this.#stored
    if (unknown.reduce((sum, { bundle }) => sum + bundle.bytes, 0) > scanBytes)
      throw new UsageError(
        `the answer needs more than ${scanBytes / 2 ** 20} MiB of outcomes from the store; choose a shorter period with since and until`,
      )
    await inParallel(unknown, async ({ volume, bundle }) =>
      gather(await this.#stored.outcomes(volume, bundle)),
    )
  }

  /** Always reads the object that may have the page's next outcome. After `maxReads` bundles and blocks, it cuts the page. */
  async fill(page: EndedPage, isNewestFirst: boolean, maxReads: number): Promise<void> {
    const { id: after = -Infinity, endedAtMs: afterMs = Infinity } = page.from ?? {}
    const order = { isNewestFirst, after, afterMs }
    let leads = this.#volumes.flatMap((volume): Lead[] => {
      const bound = boundOf(order, volume, firstAbove(volume.ids, after))
      return bound === undefined ? [] : [{ type: 'contents', volume, bound }]
    })
    const done = new Set<string>()
    for (let reads = 0; ;) {
      leads = leads
        .filter(
          lead => page.isBeforeEnd(lead.bound) && !(lead.type === 'bundle' && done.has(lead.bundle.object)),
        )
        .sort((a, b) => page.compare(b.bound, a.bound))
      const lead = leads.pop()
      if (lead === undefined) return
      // The next request must begin further on than this one.
      if (reads >= maxReads && page.isBehindStart(lead.bound)) return page.cut(lead.bound)
      if (lead.type !== 'contents') reads++
      if (lead.type === 'bundle') {
        done.add(lead.bundle.object)
        page.gather(await this.#stored.outcomes(lead.volume, lead.bundle))
      } else leads = leads.concat(await this.#follow(lead, order))
    }
  }

  async #follow(lead: Exclude<Lead, { type: 'bundle' }>, order: Order): Promise<Lead[]> {
    const { volume } = lead
    const { isNewestFirst, after } = order
    const leadTo = (bundle: BundleEntry | undefined, firstId: number): Lead[] => {
      const bound = bundle && boundOf(order, bundle, firstId)
      return bound === undefined ? [] : [{ type: 'bundle', volume, bundle: bundle!, bound }]
    }
    if (lead.type === 'block') {
      const firsts = (await this.#stored.block(volume, lead.block))?.firstsAbove(after) ?? []
      return [...firsts].flatMap(([position, firstId]) => leadTo(lead.bundles[position], firstId))
    }
    const contents = await this.#stored.contents(volume)
    const matching = (await this.#bundlesOf(volume)).filter(({ lastId }) => isNewestFirst || lastId > after)
    if (isNewestFirst || matching.length <= FEW_BUNDLES)
      return matching.flatMap(bundle => leadTo(bundle, Math.max(after + 1, bundle.firstId)))
    // The ids of the bundles may overlap, so only the index tells which bundle has the next one.
    const objects = new Set(matching.map(({ object }) => object))
    const bundles = contents.bundles.map(bundle => (objects.has(bundle.object) ? bundle : undefined))
    return contents.ids
      .filter(
        ({ first, last }) =>
          last > after && matching.some(each => each.firstId <= last && each.lastId >= first),
      )
      .map(block => {
        const bound = { id: Math.max(after, block.first - 1), endedAtMs: 0 }
        return { type: 'block', volume, block, bundles, bound }
      })
  }

  async #bundlesOf(volume: Volume): Promise<BundleEntry[]> {
    const stored = this.#stored
    const { key } = this.#query.filter
    const isCandidate = (bundle: BundleEntry): boolean =>
      stored.isKept(volume, bundle) && mayMatch(this.#query, bundle, this.#leadMs)
    const bundles = (await stored.contents(volume)).bundles.filter(isCandidate)
    return key === undefined || bundles.length === 0
      ? bundles
      : (await stored.bundlesWithKey(volume, key)).filter(isCandidate)
  }
}

interface Order {
  readonly isNewestFirst: boolean
  /** Where the page begins. */
  readonly after: number
  readonly afterMs: number
}

/** Returns the position just before some outcomes, or `undefined` if earlier pages had them all. */
function boundOf(
  { isNewestFirst, afterMs }: Order,
  { firstMs, lastMs }: Pick<Volume, 'firstMs' | 'lastMs'>,
  firstId: number,
): Position | undefined {
  if (isNewestFirst) return firstMs > afterMs ? undefined : { id: Number.MAX_SAFE_INTEGER, endedAtMs: lastMs }
  return firstId === Infinity ? undefined : { id: firstId - 1, endedAtMs: 0 }
}
