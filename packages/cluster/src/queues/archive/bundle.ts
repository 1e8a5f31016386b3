// A bundle is one object with verbatim pages of outcomes, so moving a page encodes nothing.

import type { Amendments } from '../ledger/outcomes/amendments.ts'
import { coversAny } from '../ledger/structures/id-ranges.ts'
import { packInGroups } from '../ledger/outcome-pages.ts'
import {
  joinSummaries,
  retentionClassOf,
  scanOutcomes,
  type ScannedPage,
  type Summary,
} from '../ledger/outcomes/outcome-summary.ts'
import { awaitableUntilMs, readOutcomes, type Outcome, type OutcomePage } from '../ledger/outcomes/outcome.ts'
import { encodeBody, splitHeader } from '../model/stored-lines.ts'

/** A page of outcomes outside of the ledger. Its number only tells its age. */
export interface LoosePage {
  readonly page: OutcomePage
  readonly data: Buffer
}

export interface MovingPage extends LoosePage {
  readonly scanned: ScannedPage
}

export interface NewBundle {
  readonly data: Buffer
  readonly summary: Summary
  /** Both are sorted. */
  readonly ids: Float64Array
  readonly keyHashes: Float64Array
}

interface Header {
  readonly pages: readonly OutcomePage[]
}

/** Splits a page with mixed retentions into one page for each class. Throws like `readOutcomes`. */
export function preparePage({ page, data }: LoosePage, path: string): MovingPage[] {
  const scanned = scanOutcomes(data, path)
  if (scanned.retentionClass !== undefined) return [{ page, data, scanned }]
  const classOf = ({ endedAtMs, expiresAtMs }: Outcome): number => retentionClassOf(expiresAtMs - endedAtMs)
  return packInGroups(readOutcomes(data, path).outcomes, scanned.lastMs, classOf).map(packed => ({
    page: { ...page, ...packed.page },
    data: packed.data,
    scanned: scanOutcomes(packed.data, path),
  }))
}

/** Returns the pages that replace this page, or `undefined` if the amendments change nothing in it. */
export function amendPage(
  { page, data }: LoosePage,
  path: string,
  { amendments, nowMs }: { readonly amendments: Amendments; readonly nowMs: number },
): LoosePage[] | undefined {
  const { outcomes } = readOutcomes(data, path)
  const amended = outcomes.map(amendments.apply)
  if (amended.every((outcome, at) => outcome === outcomes[at])) return undefined
  const kept = amended.filter(outcome => awaitableUntilMs(outcome) > nowMs)
  return packInGroups(kept, outcomes.at(-1)!.endedAtMs, () => undefined).map(packed => ({
    page: { firstNumber: page.number, ...page, ...packed.page },
    data: packed.data,
  }))
}

/** Groups pages by retention, because a bundle expires as a whole, and by queue, which speeds up lists. */
export function groupPages(pages: readonly MovingPage[], maxBytes: number): MovingPage[][] {
  const queues = [...new Set(pages.map(({ page }) => page.queue))]
  const sorted = pages.toSorted(
    (a, b) =>
      a.scanned.retentionClass! - b.scanned.retentionClass! ||
      queues.indexOf(a.page.queue) - queues.indexOf(b.page.queue),
  )
  const groups: MovingPage[][] = []
  let bytes = Infinity
  for (const page of sorted) {
    bytes += page.data.length
    if (bytes > maxBytes || page.scanned.retentionClass !== groups.at(-1)![0]!.scanned.retentionClass) {
      groups.push([])
      bytes = page.data.length
    }
    groups.at(-1)!.push(page)
  }
  return groups
}

export function encodeBundle(pages: readonly MovingPage[]): NewBundle {
  const header: Header = { pages: pages.map(({ page }) => page) }
  const scans = pages.map(({ scanned }) => scanned)
  return {
    data: encodeBody(header, Buffer.concat(pages.map(({ data }) => data))),
    summary: joinSummaries(scans),
    ids: sorted(scans.map(({ ids }) => ids)),
    keyHashes: sorted(scans.map(({ keyHashes }) => keyHashes)),
  }
}

/** Throws `CorruptQueueError` and `NewerFormatError`. */
export function decodeBundle(data: Buffer, path: string): LoosePage[] {
  const { header, body } = splitHeader<Header>(data, path)
  let end = 0
  return header.pages.map(page => ({ page, data: body.subarray(end, (end += page.bytes)) }))
}

/** Returns the outcomes with these sorted ids, or all. */
export function outcomesIn(pages: readonly LoosePage[], path: string, ids?: Float64Array): Outcome[] {
  const wanted = ids && new Set(ids)
  return pages
    .filter(({ page }) => ids === undefined || page.ids === undefined || coversAny(page.ids, ids))
    .flatMap(({ data }) => readOutcomes(data, path, wanted).outcomes)
}

function sorted(lists: readonly (readonly number[])[]): Float64Array {
  const all = new Float64Array(lists.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const list of lists) {
    all.set(list, at)
    at += list.length
  }
  return all.sort()
}
