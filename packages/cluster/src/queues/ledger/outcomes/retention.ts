// Applies the records that change how long ended tasks stay.

import type { TaskId } from '../../../base/tasks/task-id.ts'
import type { OutcomeStatus } from '../../model/messages.ts'
import type { QueueSettings } from '../../model/queue-settings.ts'
import type { QueueEntry } from '../catalogue/catalogue.ts'
import type { Scrub } from '../structures/compaction.ts'
import { expiryOfOutcome } from './expiry.ts'
import type { OutcomeVolumes } from './outcome-volumes.ts'
import type { OutcomePage } from './outcome.ts'
import { joinChanges, type OwnPeriods, type PeriodChange } from '../structures/period-change.ts'
import type { RecentOutcomes } from './recent-outcomes.ts'

/** A scrub may copy all pages, so it waits for a minute, and for at least a second for each MiB of tasks. */
const MIN_SCRUB_DELAY_MS = 60_000
const SCRUBBED_BYTES_PER_MS = 1_024

/** The part of the `Ledger` that this file needs. */
interface Ledger {
  readonly atMs: number
  readonly nextTicket: number
  readonly minRetentionMs: number
  readonly outcomes: RecentOutcomes
  readonly outcomePages: readonly OutcomePage[]
  readonly archive: OutcomeVolumes
  readonly tasks: { readonly bytes: number }
  readonly scrub: Scrub
}

/** How long the outcome of a task stays that ends now. */
export function retentionOf(
  ledger: Ledger,
  { settings }: QueueEntry,
  status: OutcomeStatus,
  own: OwnPeriods | undefined,
): number {
  return status === 'failed' && own?.deadLetterMs === 0
    ? 0
    : atLeastMinimum(ledger, own?.retentionMs ?? settings.retentionMs)
}

/** The queue has got new settings. They also apply to the ended tasks that had not expired at `sinceMs`. */
export function changePeriods(
  ledger: Ledger,
  queue: QueueEntry,
  before: QueueSettings,
  sinceMs: number,
): void {
  for (const name of ['retentionMs', 'deadLetterMs'] as const) {
    const periodOf = (settings: QueueSettings): number =>
      name === 'retentionMs' ? atLeastMinimum(ledger, settings[name]) : settings[name]
    const periods = { firstPeriodMs: periodOf(before), periodMs: periodOf(queue.settings) }
    if (periods.periodMs === periods.firstPeriodMs) continue
    const change = {
      ...periods,
      firstAtMs: sinceMs,
      goneBeforeMs: 0,
      atMs: ledger.atMs,
      ticket: ledger.nextTicket,
    }
    queue.periodChanges = { ...queue.periodChanges, [name]: joinChanges(queue.periodChanges[name], change) }
    if (name === 'retentionMs') changeRetention(ledger, queue.name, change)
  }
}

/** Removes these outcomes, and plans the scrub that erases what removed tasks have left in the pages. */
export function erase(ledger: Ledger, ids: readonly TaskId[]): void {
  for (const id of ids) if (!ledger.outcomes.setExpiry(id, 0)) ledger.archive.amendments.remove(id)
  ledger.scrub.dueAtMs ??=
    ledger.atMs + Math.max(MIN_SCRUB_DELAY_MS, Math.ceil(ledger.tasks.bytes / SCRUBBED_BYTES_PER_MS))
}

function changeRetention(
  { outcomes, outcomePages, archive }: Ledger,
  queue: string,
  change: PeriodChange,
): void {
  for (const outcome of outcomes.values())
    if (outcome.name.queue === queue) outcomes.setExpiry(outcome.id, expiryOfOutcome(outcome, change))
  if (outcomePages.length + archive.volumes.length > 0) archive.amendments.changeRetention(queue, change)
}

function atLeastMinimum({ minRetentionMs }: Ledger, retentionMs: number): number {
  return retentionMs === 0 ? 0 : Math.max(retentionMs, minRetentionMs)
}
