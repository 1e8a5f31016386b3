import { isCount, isRecord } from '@conclave/core'
import { decodeRecord, encodeRecord } from '../base/znodes/record-format.ts'
import { CorruptSegmentError } from '../base/znodes/segment.ts'

/** One page holds the failed attempts of this many consecutive tasks. The leader rewrites a page as a whole. */
export const PAGE_TASKS = 256
/** An upper limit for a task in a page. */
export const ROW_BYTES = 40

/**
 * A task that has failed attempts but no result. `waitMs` is the rest of its backoff when the page was written. `doubts` is
 * `null` unless the task was lost with a worker.
 */
export type AttemptRow = readonly [index: number, attempts: number, waitMs: number, doubts: number | null]

export interface AttemptPage {
  readonly number: number
  readonly rows: readonly AttemptRow[]
}

export function encodePage({ rows }: AttemptPage): Buffer {
  return encodeRecord({ rows })
}

/** Throws `CorruptSegmentError`. */
export function decodeRows(data: Uint8Array | null, path: string): readonly AttemptRow[] {
  const value = decodeRecord(data, path)
  const rows: unknown = isRecord(value) ? value['rows'] : undefined
  if (!Array.isArray(rows) || !rows.every(isRow))
    throw new CorruptSegmentError(path, 'does not list failed attempts')
  return rows
}

function isRow(row: unknown): row is AttemptRow {
  return (
    Array.isArray(row) &&
    row.length === 4 &&
    row.every((cell, i) => isCount(cell) || (i === 3 && cell === null))
  )
}
