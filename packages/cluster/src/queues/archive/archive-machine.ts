// Outcomes move to the store in bundles of pages (`bundle.ts`). The bundles of one move form a volume, with
// indexes of their ids and keys (`index-block.ts`). The manifest lists the volumes, and each volume's
// contents (`contents.ts`) list its objects. Merging small volumes (`index-merge.ts`) rewrites only their
// indexes. This machine decides what to do next, and `leader/outcomes/archivist.ts` does it.

import type { Ledger } from '../ledger/ledger.ts'
import type { Volume } from '../ledger/outcomes/outcome-volumes.ts'
import type { OutcomePage, PackedOutcomes } from '../ledger/outcomes/outcome.ts'
import type { LoosePage } from './bundle.ts'

const KIB = 1024

export interface ArchiveLimits {
  /** Pages move to the store beyond either limit, because a new leader's look-up may read them all. */
  readonly bytes: number
  readonly pages: number
  readonly bundleBytes: number
  readonly blockRows: number
  /** Beyond this number, even full volumes merge. */
  readonly volumes: number
  /** The most that an aggregate may read. The leader would not notice that its caller has given up. */
  readonly scanBytes: number
}

export const ARCHIVE_LIMITS: ArchiveLimits = {
  bytes: 2048 * KIB,
  pages: 128,
  bundleBytes: 512 * KIB,
  blockRows: 8_192,
  volumes: 64,
  scanBytes: 256 * KIB * KIB,
}

/** The newest pages stay, up to this share of the limits, because most questions are about them. */
const STAYING_SHARE = 1 / 8
/** One move takes at most this many times the limits. */
const MOVE_FACTOR = 8
const MAX_MERGED = 8
/** Removals gather for this long, or up to this number, because each amendment rewrites whole bundles. */
const AMEND_DELAY_MS = 10_000
export const MANY_REMOVALS = 20_000

export interface StoreState {
  readonly isOpen: boolean
  readonly isClosing: boolean
}

export type ArchiveWork =
  | { readonly type: 'move'; readonly pages: readonly OutcomePage[] }
  /** The volumes are adjacent. Merging a single volume rebuilds its index. */
  | { readonly type: 'merge'; readonly volumes: readonly Volume[] }
  /** Writes the `Amendments` into all pages, and then into all volumes. Call `resumeMoves` in between. */
  | { readonly type: 'amend' }
  | { readonly type: 'prune'; readonly volumes: readonly [Volume] }
  | { readonly type: 'return'; readonly volumes: readonly Volume[] }

/** Plans one move and one other operation at a time, so that a long merge does not delay the moves. */
export class ArchiveMachine {
  readonly #ledger: Ledger
  readonly #limits: ArchiveLimits
  #isMoving = false
  #isTending = false
  #amendAtMs = Infinity
  readonly #damagedPages = new Set<number>()
  /** Both sets identify a volume by its contents object. A worn volume has lost one copy of an object. */
  readonly #worn = new Set<string>()
  readonly #unreadable = new Set<string>()

  constructor(ledger: Ledger, limits: ArchiveLimits) {
    this.#ledger = ledger
    this.#limits = limits
  }

  /** When `takeWork` has work, unless something else happens first. */
  get wakeAtMs(): number {
    // An amendment that is due waits for the end of the move.
    if (this.#isTending || (this.#isMoving && this.#amendAtMs < Infinity)) return Infinity
    return Math.min(this.#amendAtMs, ...this.#volumes.map(volume => this.#pruneAtMs(volume)))
  }

  /** Whether a volume waits for a merge, because it has a damaged object. */
  get hasWorn(): boolean {
    return this.#volumes.some(
      volume => this.#worn.has(nameOf(volume)) && !this.#unreadable.has(nameOf(volume)),
    )
  }

  /** Call `finish` for each piece, after the method that applies its result. */
  takeWork(store: StoreState, nowMs: number): ArchiveWork[] {
    const isReturning = store.isClosing && this.#volumes.length > 0
    if (this.#mustAmend(nowMs) && !this.#isTending && !isReturning) {
      if (this.#isMoving) return []
      this.#isMoving = this.#isTending = true
      return [{ type: 'amend' }]
    }
    const move = this.#isMoving || !store.isOpen ? undefined : this.#nextMove()
    const other = this.#isTending
      ? undefined
      : isReturning
        ? { type: 'return' as const, volumes: this.#volumes }
        : (this.#nextPrune(nowMs) ?? (store.isOpen ? this.#nextMerge(nowMs) : undefined))
    this.#isMoving ||= move !== undefined
    this.#isTending ||= other !== undefined
    return [move, other].filter(work => work !== undefined)
  }

  finish({ type }: ArchiveWork): void {
    if (type === 'move') this.#isMoving = false
    else this.#isTending = false
    if (type === 'amend') this.#amendAtMs = Infinity
  }

  resumeMoves(): void {
    this.#isMoving = false
  }

  /** Puts amended pages in the place of a page. Returns `undefined` if a fold has dropped it meanwhile. */
  replacePage(old: OutcomePage, pages: readonly LoosePage[]): PackedOutcomes[] | undefined {
    const at = this.#ledger.outcomePages.indexOf(old)
    return at < 0 ? undefined : this.#splicePages(at, 1, pages)
  }

  /** Returns the numbers of the pages that leave the ledger. A fold may have dropped the others meanwhile. */
  moved(numbers: ReadonlySet<number>, volume: Volume): number[] {
    const ledger = this.#ledger
    const gone = ledger.outcomePages.filter(({ number }) => numbers.has(number))
    ledger.outcomePages = ledger.outcomePages.filter(({ number }) => !numbers.has(number))
    ledger.archive.volumes = [...this.#volumes, volume]
    return gone.map(({ number }) => number)
  }

  /** Puts the result of a merge or a prune in the place of these volumes. */
  replace(volumes: readonly Volume[], next: Volume | undefined): void {
    const names = new Set(volumes.map(nameOf))
    const at = this.#volumes.findIndex(volume => names.has(nameOf(volume)))
    const others = this.#volumes.filter(volume => !names.has(nameOf(volume)))
    this.#ledger.archive.volumes = next === undefined ? others : others.toSpliced(at, 0, next)
    for (const name of names) {
      if (next !== undefined && name === nameOf(next)) continue
      this.#worn.delete(name)
      this.#unreadable.delete(name)
    }
  }

  /** Replaces the volumes by these pages. */
  returned(volumes: readonly Volume[], loose: readonly LoosePage[]): PackedOutcomes[] {
    const ageOf = ({ page }: LoosePage): number => page.firstNumber ?? page.number
    this.replace(volumes, undefined)
    return this.#splicePages(
      0,
      0,
      loose.toSorted((a, b) => ageOf(a) - ageOf(b)),
    )
  }

  /** The page could not be read. It stays on the servers, until it expires or a repair gives it up. */
  onDamagedPage(number: number): void {
    if (this.#ledger.outcomePages.some(page => page.number === number)) this.#damagedPages.add(number)
  }

  /** An object of its index is damaged. A merge writes a new index. */
  onWorn(volume: Volume): void {
    this.#worn.add(nameOf(volume))
  }

  /** Somebody has put its contents back. */
  onReadable(volume: Volume): void {
    this.#unreadable.delete(nameOf(volume))
  }

  /** Both copies of the contents are damaged. The volume stays, because somebody may restore them. */
  onUnreadable(volume: Volume): void {
    this.#unreadable.add(nameOf(volume))
  }

  /** A repair gives up these bundles. */
  giveUp(volume: Volume, bundles: readonly string[]): void {
    this.replace([volume], { ...volume, lost: [...(volume.lost ?? []), ...bundles] })
  }

  /** Whether no repair has changed or dropped one of these volumes. */
  isCurrent(volumes: readonly Volume[]): boolean {
    return volumes.every(volume => this.#volumes.includes(volume))
  }

  get #volumes(): readonly Volume[] {
    return this.#ledger.archive.volumes
  }

  /** The new pages get numbers, and the next fold writes them. */
  #splicePages(start: number, count: number, pages: readonly LoosePage[]): PackedOutcomes[] {
    const ledger = this.#ledger
    const listed = pages.map(({ page }) => ({ ...page, number: ledger.nextPage++ }))
    const packed = pages.map(({ data }, at) => ({ number: listed[at]!.number, data }))
    ledger.outcomePages = ledger.outcomePages.toSpliced(start, count, ...listed)
    ledger.archive.returned.push(...packed)
    return packed
  }

  /** A new retention is urgent, because nothing can expire as a whole until it is written. */
  #mustAmend(nowMs: number): boolean {
    const { isEmpty, hasRetentions, removals } = this.#ledger.archive.amendments
    const delayMs = hasRetentions || removals >= MANY_REMOVALS ? 0 : AMEND_DELAY_MS
    if (!isEmpty) this.#amendAtMs = Math.min(this.#amendAtMs, nowMs + delayMs)
    return this.#amendAtMs <= nowMs
  }

  #nextMove(): ArchiveWork | undefined {
    const limits = this.#limits
    const { outcomePages, atMs } = this.#ledger
    const all = outcomePages.filter(page => page.expiresAtMs > atMs && !this.#damagedPages.has(page.number))
    const shareOf = (bytes: number, pages: number): number =>
      Math.max(bytes / limits.bytes, pages / limits.pages)
    const allBytes = all.reduce((sum, { bytes }) => sum + bytes, 0)
    if (shareOf(allBytes, all.length) <= 1) return undefined
    let [bytes, count] = [0, 0]
    while (
      shareOf(allBytes - bytes, all.length - count) > STAYING_SHARE &&
      shareOf(bytes, count) < MOVE_FACTOR
    )
      bytes += all[count++]!.bytes
    return { type: 'move', pages: all.slice(0, count) }
  }

  #pruneAtMs(volume: Volume): number {
    return this.#unreadable.has(nameOf(volume)) ? volume.expiresAtMs : volume.nextPruneAtMs
  }

  #nextPrune(nowMs: number): ArchiveWork | undefined {
    const due = this.#volumes.find(volume => this.#pruneAtMs(volume) <= nowMs)
    return due && { type: 'prune', volumes: [due] }
  }

  #nextMerge(nowMs: number): ArchiveWork | undefined {
    const all = this.#volumes.filter(volume => !this.#unreadable.has(nameOf(volume)))
    const stale = all.find(volume => this.#worn.has(nameOf(volume)) || isHollow(volume, nowMs))
    const volumes =
      similarNeighbours(all) ?? (all.length > this.#limits.volumes ? lightestPair(all) : stale && [stale])
    return volumes && { type: 'merge', volumes }
  }
}

function nameOf({ contents }: Volume): string {
  return contents[0]
}

/** Keeps each volume nearly full, or over twice the next one's weight. So a row merges O(log n) times. */
function similarNeighbours(volumes: readonly Volume[]): Volume[] | undefined {
  for (let end = volumes.length; end > 1; end--) {
    let start = end - 1
    let { weight } = volumes[start]!
    while (start > 0 && end - start < MAX_MERGED) {
      const older = volumes[start - 1]!.weight
      if (older > 2 * weight || older + weight > 1) break
      weight += older
      start--
    }
    if (end - start > 1) return volumes.slice(start, end)
  }
  return undefined
}

function lightestPair(volumes: readonly Volume[]): Volume[] {
  const weights = volumes.slice(1).map(({ weight }, at) => weight + volumes[at]!.weight)
  const at = weights.indexOf(Math.min(...weights))
  return volumes.slice(at, at + 2)
}

/** Whether most of the index is about expired outcomes. One queue with a long retention causes that. */
function isHollow({ outcomes, indexed, writtenAtMs, expiresAtMs }: Volume, nowMs: number): boolean {
  return 2 * outcomes < indexed && expiresAtMs - nowMs > 2 * (nowMs - writtenAtMs)
}
