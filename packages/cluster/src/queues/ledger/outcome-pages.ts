import { BATCH_BYTES, OUTCOME_SHARE, type Capacity } from '../model/limits.ts'
import { RangeCover } from './structures/id-ranges.ts'
import type { Ledger } from './ledger.ts'
import {
  awaitableUntilMs,
  OutcomePacker,
  type Outcome,
  type OutcomePage,
  type PackedOutcomes,
} from './outcomes/outcome.ts'

const MAX_OUTCOME_PAGES = 1_000
/** A queue gets pages of its own in a fold if its outcomes have this size. The other queues share pages. */
const OWN_PAGE_BYTES = BATCH_BYTES / 8
/** One range of ids covers the children, and one covers the other tasks. */
const RANGES_PER_PAGE = 2

export interface NewPage<Group> {
  readonly group: Group
  readonly page: Omit<OutcomePage, 'number' | 'queue'>
  readonly data: Buffer
  /** Sorted. */
  readonly outcomeIds: Float64Array
}

/** Packs the recent outcomes into new pages. Returns all pages that are not on the servers yet. */
export function packOutcomes(ledger: Ledger): PackedOutcomes[] {
  const sizes = ledger.outcomes.sizesByQueue()
  // Outcomes without retention share pages of their own, so that no other outcome keeps their bytes.
  const queueOf = ({ name: { queue }, endedAtMs, expiresAtMs }: Outcome): string | null | undefined =>
    expiresAtMs === endedAtMs ? null : sizes.get(queue)! < OWN_PAGE_BYTES ? undefined : queue
  const isKept = (outcome: Outcome): boolean => awaitableUntilMs(outcome) > ledger.atMs
  const packed: PackedOutcomes[] = ledger.archive.returned.splice(0)
  for (const { group, page, data, outcomeIds } of packInGroups(
    ledger.outcomes.values(),
    ledger.atMs,
    queueOf,
    isKept,
  )) {
    const number = ledger.nextPage++
    ledger.outcomePages.push({ number, ...page, queue: group ?? undefined })
    packed.push({ number, data, outcomeIds })
  }
  ledger.outcomes.clear()
  return packed
}

/** Packs outcomes into pages. No page has outcomes of two groups. */
export function packInGroups<Group>(
  outcomes: Iterable<Outcome>,
  baseMs: number,
  groupOf: (outcome: Outcome) => Group,
  isKept: (outcome: Outcome) => boolean = () => true,
): NewPage<Group>[] {
  const pages: NewPage<Group>[] = []
  const seal = (packer: OutcomePacker, group: Group): void => {
    const [data, outcomeIds] = [packer.encode(), Float64Array.from(packer.ids).sort()]
    const cover = new RangeCover(RANGES_PER_PAGE)
    for (const id of outcomeIds) cover.add(id, id)
    const page = { bytes: data.length, expiresAtMs: packer.expiresAtMs, ids: cover.ranges }
    pages.push({ group, page, data, outcomeIds })
  }
  const packers = new Map<Group, OutcomePacker>()
  const add = (outcome: Outcome, group: Group): void => {
    const full = packers.get(group)
    if (full?.add(outcome, BATCH_BYTES) === true) return
    if (full !== undefined) seal(full, group)
    packers.set(group, new OutcomePacker(baseMs))
    add(outcome, group)
  }
  for (const outcome of outcomes) if (isKept(outcome)) add(outcome, groupOf(outcome))
  for (const [group, packer] of packers) seal(packer, group)
  return pages
}

/** Returns how much more the servers may hold. */
export function roomForOutcomes(
  { outcomePages }: Ledger,
  capacity: Capacity,
): { bytes: number; pages: number } {
  const bytes = outcomePages.reduce((room, page) => room - page.bytes, OUTCOME_SHARE * capacity.bytes)
  return { bytes, pages: MAX_OUTCOME_PAGES - outcomePages.length }
}

/**
 * Drops the expired pages, and returns the numbers of all pages that may go. Beyond the limits, the queue
 * that has the most loses its oldest page. So a queue with large results does not evict the outcomes of the
 * others.
 */
export function dropOldOutcomes(ledger: Ledger, capacity: Capacity): number[] {
  const horizonMs = ledger.archive.amendments.horizonAt(ledger.atMs)
  const kept = new Set(ledger.outcomePages.filter(({ expiresAtMs }) => expiresAtMs > horizonMs))
  evict(kept, OUTCOME_SHARE * capacity.bytes, ({ bytes }) => bytes)
  evict(kept, MAX_OUTCOME_PAGES, () => 1)
  const dropped = ledger.outcomePages.filter(page => !kept.has(page))
  ledger.outcomePages = [...kept]
  return [...dropped.map(({ number }) => number), ...ledger.archive.freedPages.splice(0)]
}

function evict(pages: Set<OutcomePage>, limit: number, weightOf: (page: OutcomePage) => number): void {
  const shares = new Map<string | undefined, { weight: number; readonly pages: OutcomePage[] }>()
  let total = 0
  for (const page of pages) {
    const share = shares.get(page.queue) ?? { weight: 0, pages: [] }
    shares.set(page.queue, share)
    share.pages.push(page)
    share.weight += weightOf(page)
    total += weightOf(page)
  }
  while (total > limit) {
    const largest = [...shares.values()].reduce((a, b) => (b.weight > a.weight ? b : a))
    const oldest = largest.pages.shift()!
    pages.delete(oldest)
    largest.weight -= weightOf(oldest)
    total -= weightOf(oldest)
  }
}
