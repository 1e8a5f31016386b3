import { NoAuthError } from '@conclave/client'
import { ConclaveError, InvariantError, isCount, parseJson } from '@conclave/core'
import { hasChecksum } from '../../../base/znodes/checksum.ts'
import { CHANGED, FORBIDDEN, MISSING, type Cost } from '../../../base/znodes/damage.ts'
import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { Znode } from '../../../base/znodes/requests.ts'
import type { LogPosition } from '../../state/commit-log.ts'
import { checkPage } from '../../ledger/check-page.ts'
import { restoreManifest, type Manifest } from '../../ledger/fold.ts'
import { Ledger } from '../../ledger/ledger.ts'
import { decodeRecords } from '../../ledger/records.ts'
import { restorePage } from '../../ledger/task-page.ts'
import { CorruptQueueError } from '../../model/errors.ts'
import { LOST } from '../../model/lost.ts'
import { decodeLines } from '../../model/stored-lines.ts'
import { parseNoteName, queuesChangedBy } from './changed-queues.ts'
import {
  countOf,
  describeIds,
  describeLostCommits,
  describePage,
  Salvage,
  type QueueDamage,
} from './losses.ts'
import type { Listing, RecordReader } from './record-reader.ts'
import { joinManifest, newestSpare, partsOfManifest } from './stored-manifest.ts'

/** How many reads are in flight during a takeover. */
export const PAGES_AHEAD = 8
const COMMITS_AHEAD = 128

/** The queues as the servers have them. */
export interface StoredQueues {
  /** The content of damaged records is missing from the ledger. */
  readonly ledger: Ledger
  readonly position: LogPosition
  readonly damage: readonly QueueDamage[]
  /** The number of commits in each generation behind the last fold. */
  readonly generations: ReadonlyMap<number, number>
  readonly olderGenerations: readonly number[]
  readonly manifestParts: readonly string[]
  /** The pages that the manifest lists, and the names of all znodes among the pages. */
  readonly listedPages: readonly number[]
  readonly pageNames: readonly string[]
}

export interface LoadOptions {
  /** See `LogPosition`. */
  readonly firstTicket?: number | undefined
  /** See `Ledger`. */
  readonly minRetentionMs?: number | undefined
}

/** Loads the last fold and the log after it, and skips damaged records. Throws `NewerFormatError`. */
export function loadLedger(reader: RecordReader, options: LoadOptions): Promise<StoredQueues> {
  return new LedgerLoader(reader, options).load()
}

/** Returns what is wrong with a record, or `undefined` if `use` has accepted it. Throws all other errors. */
export async function problemOf(
  read: Promise<Znode | undefined>,
  use: (data: Buffer) => unknown,
): Promise<string | undefined> {
  let znode: Znode | undefined
  try {
    znode = await read
    if (znode === undefined) return MISSING
    await use(znode.data ?? Buffer.alloc(0))
    return undefined
  } catch (error) {
    if (error instanceof NoAuthError) return FORBIDDEN
    // Corrupt data makes the decoders throw plain errors of JavaScript and of zlib.
    const isNonsense =
      error instanceof InvariantError || (znode !== undefined && !(error instanceof ConclaveError))
    if (isNonsense || error instanceof CorruptQueueError) return CHANGED
    throw error
  }
}

class LedgerLoader {
  readonly #reader: RecordReader
  readonly #options: LoadOptions
  readonly #damage: QueueDamage[] = []
  #ledger = new Ledger()
  #salvage: Salvage | undefined
  #pageNames: readonly string[] = []
  #checkingSpare: Promise<void> = Promise.resolve()

  constructor(reader: RecordReader, options: LoadOptions) {
    this.#reader = reader
    this.#options = options
  }

  async load(): Promise<StoredQueues> {
    const reader = this.#reader
    const { layout } = reader
    const [head, log, pages, begun] = [
      reader.read(layout.head),
      reader.list(layout.log),
      reader.list(layout.pages),
      reader.read(layout.pages),
    ]
    await Promise.allSettled([head, log, pages, begun])
    const pageNames = (await pages)?.children ?? []
    this.#pageNames = pageNames
    const present = numbersIn(await log)
    const numbers = [...new Set([...present, ...generationsIn(await begun)])].sort((a, b) => a - b)
    // The first fold follows generation 0.
    const wasFolded = present.length === 0 ? pageNames.some(name => /^\d+$/.test(name)) : present[0]! > 0
    const manifest = await this.#restoreManifest(head, {
      isExpected: wasFolded && !numbers.includes(0),
      isNeedless: present.includes(0),
    })
    const ledger = this.#ledger
    ledger.minRetentionMs = this.#options.minRetentionMs ?? 0
    if (manifest !== undefined) await this.#restorePages(manifest)
    if ((await log) === undefined) this.#lose({ path: layout.log, problem: MISSING, ...LOST.log }).skip()

    const first = manifest?.generation ?? 0
    // In a copy of a working cluster, the notes may be ahead of the log.
    const last = pageNames.reduce(
      (most, name) => Math.max(most, parseNoteName(name)?.generation ?? -1),
      numbers.at(-1) ?? -1,
    )
    const position = { generation: Math.max(first, last + 1), commits: 0, bytes: 0 }
    const generations = new Map<number, number>()
    for (const number of numbers.filter(each => each >= first))
      generations.set(number, await this.#replay(number, position))
    this.#salvage?.resume(undefined)
    this.#salvage?.wakeFlows()
    await this.#checkingSpare
    return {
      ledger,
      position,
      damage: this.#withDroppedTasks(),
      generations,
      olderGenerations: present.filter(number => number < first),
      manifestParts: manifest === undefined ? [] : partsOfManifest(pageNames, first),
      listedPages: [
        ...(manifest?.pages ?? []).map(([number]) => number),
        ...ledger.outcomePages.map(({ number }) => number),
      ],
      pageNames,
    }
  }

  /** `isExpected`: a fold has deleted the beginning of the log. `isNeedless`: the log is still whole. */
  async #restoreManifest(
    head: Promise<Znode | undefined>,
    { isExpected, isNeedless }: { readonly isExpected: boolean; readonly isNeedless: boolean },
  ): Promise<Manifest | undefined> {
    const reader = this.#reader
    const { layout } = reader
    let manifest: Manifest | undefined
    const restore = async (data: Buffer, path: string): Promise<string | undefined> => {
      const joined = await joinManifest(reader, data, path)
      const [ledger, parsed] = [new Ledger(), joined.parse()]
      restoreManifest(ledger, parsed)
      this.#ledger = ledger
      manifest = parsed
      return joined.head.spare
    }
    const newest = newestSpare(this.#pageNames)
    let spare: string | undefined
    const problem = await problemOf(head, async data => {
      if (data.length > 0 || isExpected || newest !== undefined) spare = await restore(data, layout.head)
    })
    if (problem === undefined) {
      if (spare !== undefined) this.#checkingSpare = this.#checkSpare(layout.page(spare))
      // The load awaits it later.
      this.#checkingSpare.catch(() => {})
      return manifest
    }
    const path = layout.page(newest ?? '')
    if (newest !== undefined) await problemOf(reader.read(path), data => restore(data, path))
    // The leader could not replace a head that it may not read.
    if (problem !== FORBIDDEN && (manifest !== undefined || (newest === undefined && isNeedless)))
      this.#damage.push({
        path: layout.head,
        problem,
        ...LOST.nothing,
        stops: [],
        needsFold: true,
      })
    else this.#lose({ path: layout.head, problem, ...LOST.head }).skip()
    return manifest
  }

  async #checkSpare(path: string): Promise<void> {
    const problem = await problemOf(this.#reader.read(path), data => joinManifest(this.#reader, data, path))
    if (problem !== undefined)
      this.#damage.push({ path, problem, ...LOST.nothing, stops: [], needsFold: true })
  }

  async #restorePages({ pages, taskCount }: Manifest): Promise<void> {
    const ledger = this.#ledger
    const paths = pages.map(([number]) => this.#reader.layout.page(number))
    const damaged: { path: string; problem: string; named: Cost | undefined }[] = []
    let at = 0
    for (const [path, read] of this.#reader.readAhead(paths, PAGES_AHEAD)) {
      const listed = pages[at++]!
      const problem = await problemOf(read, data => {
        if (!hasChecksum(data)) checkPage(ledger, listed[1], data, path)
        restorePage(ledger, listed, data, path)
      })
      if (problem === undefined) continue
      const data = (await read.catch(() => undefined))?.data
      damaged.push({ path, problem, named: describePage(ledger, listed[1], data) })
    }
    const tasks = taskCount - ledger.tasks.count
    const orShelves = ledger.usesStore ? ', or whole shelves in their place' : ''
    const unnamed: Cost =
      damaged.length === 1
        ? { lost: countOf(tasks) + orShelves, tasks }
        : { lost: `some of the ${countOf(tasks)} in damaged pages${orShelves}` }
    for (const { path, problem, named } of damaged)
      this.#lose({ path, problem, ...(named ?? unnamed), stops: [] })
  }

  /** Resolves to the number of commits. */
  async #replay(generation: number, position: { commits: number; bytes: number }): Promise<number> {
    const reader = this.#reader
    const folder = reader.layout.generation(generation)
    const listing = await reader.list(folder)
    if (listing === undefined) {
      await this.#loseCommits(MISSING, generation)
      return 0
    }
    // A generation is created with its first commit.
    const length = (numbersIn(listing).at(-1) ?? 0) + 1
    const paths = Array.from({ length }, (_, index) => reader.layout.commit(generation, index))
    let newestZxid = 0n
    let at = 0
    for (const [path, read] of reader.readAhead(paths, COMMITS_AHEAD)) {
      const problem = await problemOf(read, data => {
        position.commits++
        position.bytes += data.length
        const { header, lines } = decodeLines<{ readonly ticket?: number }>(data, path)
        this.#salvage?.resume(header.ticket)
        const target = this.#salvage ?? this.#ledger
        for (const [record, text] of decodeRecords(lines)) target.apply(record, text)
      })
      if (problem !== undefined) await this.#loseCommits(problem, generation, at)
      at++
      const { czxid = 0n } = (await read.catch(() => undefined))?.stat ?? {}
      if (czxid > newestZxid) newestZxid = czxid
    }
    // Leaders only create here, so a final delete means lost commits. `cversion` counts creates and deletes.
    const { pzxid, cversion } = listing.stat
    const foreign = listing.children.length - numbersIn(listing).length
    const created = Math.min((cversion + listing.children.length) / 2 - foreign, length + COMMITS_AHEAD)
    for (let index = length; index < created && pzxid > newestZxid; index++)
      await this.#loseCommits(MISSING, generation, index)
    return length
  }

  /** Without an `index`, the whole generation is lost. */
  async #loseCommits(problem: string, generation: number, index?: number): Promise<void> {
    const { layout } = this.#reader
    const path = index === undefined ? layout.generation(generation) : layout.commit(generation, index)
    // Nothing is lost if this node only lacks the credentials.
    const stops =
      problem === FORBIDDEN
        ? undefined
        : await queuesChangedBy(this.#reader, this.#pageNames, { generation, index })
    const lost = stops === undefined ? LOST.log.lost : describeLostCommits(stops)
    this.#lose({
      path,
      problem,
      lost,
      isHarmless: stops?.length === 0,
      stops: stops ?? 'all',
      needsFold: true,
    }).skip()
  }

  #lose(damage: QueueDamage): Salvage {
    this.#damage.push(damage)
    return (this.#salvage ??= new Salvage(this.#ledger, this.#options.firstTicket ?? 0))
  }

  #withDroppedTasks(): QueueDamage[] {
    const { droppedIds = [], unshelvedIds = [] } = this.#salvage ?? {}
    const also = (ids: readonly TaskId[], origin: string): string =>
      ids.length === 0 ? '' : `; also ${describeIds(ids)} ${origin}`
    const more = also(droppedIds, 'from later adds') + also(unshelvedIds, 'from shelves')
    const cause = this.#damage.find(({ stops }) => stops.length > 0)
    return this.#damage.map(damage => (damage === cause ? { ...damage, lost: damage.lost + more } : damage))
  }
}

/** No log has this many commits or generations. Another program has created a znode with a larger number. */
const MAX_NUMBER = 2 ** 31

function numbersIn(listing: Listing | undefined): number[] {
  const numbers = (listing?.children ?? []).filter(name => /^\d+$/.test(name)).map(Number)
  return numbers.filter(number => number < MAX_NUMBER).sort((a, b) => a - b)
}

/** The generations that the znode `pages` lists. In a copied cluster, they may be ahead of the log. */
function generationsIn(pages: Znode | undefined): number[] {
  const list = pages === undefined || pages.stat.version === 0 ? [] : parseJson(pages.data)
  return Array.isArray(list) ? list.filter(isCount) : []
}
