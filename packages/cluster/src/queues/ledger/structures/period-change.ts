/** All changes of a queue's `retentionMs`, or of its `deadLetterMs`. It is plain data. */
export interface PeriodChange {
  /** The time of the first change, and the period until then. */
  readonly firstAtMs: number
  readonly firstPeriodMs: number
  /** A task that has ended before this time has expired between two changes. */
  readonly goneBeforeMs: number
  readonly periodMs: number
  /** The time and the next ticket of the ledger at the last change. */
  readonly atMs: number
  readonly ticket: number
}

export type PeriodChanges = { readonly [Name in keyof OwnPeriods]?: PeriodChange | undefined }

/** The options by which a task overrides the settings of its queue. */
export interface OwnPeriods {
  retentionMs?: number | undefined
  deadLetterMs?: number | undefined
}

/** `later` must be a single change. */
export function joinChanges(earlier: PeriodChange | undefined, later: PeriodChange): PeriodChange {
  if (earlier === undefined) return later
  const goneBeforeMs = Math.max(earlier.goneBeforeMs, later.firstAtMs - earlier.periodMs)
  return { ...later, firstAtMs: earlier.firstAtMs, firstPeriodMs: earlier.firstPeriodMs, goneBeforeMs }
}

/** A longer period brings nothing back that has expired. Applying a change twice does no harm. */
export function correctedExpiry(
  change: PeriodChange | undefined,
  endedAtMs: number,
  storedMs: number,
): number {
  if (change === undefined || endedAtMs > change.atMs) return storedMs
  if (storedMs <= Math.max(change.firstAtMs, endedAtMs)) return storedMs
  return endedAtMs < change.goneBeforeMs ? 0 : endedAtMs + change.periodMs
}
