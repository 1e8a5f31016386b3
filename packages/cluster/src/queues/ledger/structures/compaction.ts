import { BATCH_BYTES, WASTE_SHARE, type Capacity } from '../../model/limits.ts'
import type { Page } from './page.ts'

/** How many bytes one fold copies from old pages. Copying them blocks the leader for milliseconds. */
const MAX_MERGED_BYTES = 8 * 1024 * 1024

/**
 * Returns how many bytes of ended tasks must leave the pages. Rewriting a page that is mostly live is
 * expensive, so it happens only while the pages exceed the capacity.
 */
export function excessOf(pages: readonly Page[], capacity: Capacity): number {
  let [storedBytes, wasteBytes] = [0, 0]
  for (const page of pages) {
    if (page.liveRows === 0) continue
    storedBytes += page.storedBytes
    wasteBytes += page.wasteBytes
  }
  return Math.max(0, Math.min(storedBytes - capacity.bytes, wasteBytes - WASTE_SHARE * capacity.bytes))
}

/** A page keeps the bytes of the tasks that have left it. After a removal, a scrub rewrites all such pages. */
export interface Scrub {
  dueAtMs?: number | undefined
  /** Set while a scrub runs, which may take several folds. Later pages are clean. */
  belowPage?: number | undefined
}

export function needsScrub({ number, liveRows, rows }: Page, { belowPage = 0 }: Scrub): boolean {
  return number < belowPage && liveRows < rows.length
}

/** Returns the pages whose live tasks a fold writes again. */
export function pagesToMerge(pages: readonly Page[], capacity: Capacity, scrub: Scrub = {}): Page[] {
  let excess = excessOf(pages, capacity)
  const live = pages.filter(({ liveRows }) => liveRows > 0)
  if (excess > 0) live.sort((a, b) => b.wasteBytes / b.liveBytes - a.wasteBytes / a.liveBytes)
  const merged: Page[] = []
  let mergedBytes = 0
  for (const page of live) {
    if (mergedBytes >= MAX_MERGED_BYTES) break
    if (excess <= 0 && !isSparse(page) && !needsScrub(page, scrub)) continue
    merged.push(page)
    mergedBytes += page.liveBytes
    excess -= page.wasteBytes
  }
  return merged
}

/** One long delay must not keep a whole page alive. Small pages merge too, because each fold adds one. */
function isSparse({ liveRows, liveBytes, rows, inputs }: Page): boolean {
  return 2 * liveRows < rows.length || 2 * liveBytes < inputs.bytes || liveBytes < BATCH_BYTES / 8
}
