import { RangeCover, type IdRanges } from '../ledger/structures/id-ranges.ts'
import { IndexBlock } from './index-block.ts'

/** Enough for children, some delayed tasks, and the rest. */
const RANGES_PER_VOLUME = 6

/** What the merge needs next. `read`: the next block of this source, or `undefined` at its end. */
export type MergeStep =
  | { readonly type: 'read'; readonly source: number }
  | { readonly type: 'write'; readonly block: IndexBlock; readonly first: number; readonly last: number }

/**
 * Merges sorted tables into one, and returns the ranges of its numbers. It holds one block of each table.
 * `positions` has, for each table, the new position of each of its bundles. The rows of a bundle without a
 * position are dropped.
 */
export function* mergeIndexes(
  positions: readonly (readonly (number | undefined)[])[],
  maxRows: number,
): Generator<MergeStep, IdRanges, IndexBlock | undefined> {
  const blocks: (IndexBlock | undefined)[] = []
  for (const source of positions.keys()) blocks.push(yield { type: 'read', source })
  const rows = new Uint32Array(blocks.length)
  const heads = Float64Array.from(blocks, block => block?.firstAt(0) ?? Infinity)
  const cover = new RangeCover(RANGES_PER_VOLUME)
  let merged = IndexBlock.empty(maxRows)
  let last = -Infinity

  /** Returns the source whose block has run out, if any. V8 optimizes the loop better outside a generator. */
  const copyRows = (): number | undefined => {
    while (merged.length < maxRows) {
      let source = 0
      for (let other = 1; other < heads.length; other++) if (heads[other]! < heads[source]!) source = other
      const block = blocks[source]
      if (block === undefined) return undefined
      const row = rows[source]!++
      const position = positions[source]![block.bundleAt(row)]
      if (position !== undefined) {
        merged.push(heads[source]!, block.lastAt(row), position)
        cover.add(heads[source]!, block.lastAt(row))
        last = Math.max(last, block.lastAt(row))
      }
      if (row + 1 === block.length) return source
      heads[source] = block.firstAt(row + 1)
    }
    return undefined
  }

  for (;;) {
    const source = copyRows()
    if (source !== undefined) {
      blocks[source] = yield { type: 'read', source }
      rows[source] = 0
      heads[source] = blocks[source]?.firstAt(0) ?? Infinity
      continue
    }
    if (merged.length === 0) return cover.ranges
    yield { type: 'write', block: merged, first: merged.firstAt(0), last }
    merged = IndexBlock.empty(maxRows)
    last = -Infinity
  }
}
