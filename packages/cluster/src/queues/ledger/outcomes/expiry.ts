// When an ended task expires. Its row or its outcome stores the time that held at its end. A later change of
// the queue's settings rewrites no row: the queue keeps a `PeriodChange`, and readers correct the stored time.

import type { Outcome } from './outcome.ts'
import { correctedExpiry, type PeriodChange } from '../structures/period-change.ts'
import type { TaskFields } from '../tasks/task-table.ts'

export function expiryOfOutcome(
  { endedAtMs, expiresAtMs, flow }: Outcome,
  change: PeriodChange | undefined,
): number {
  return flow?.retentionMs === undefined ? correctedExpiry(change, endedAtMs, expiresAtMs) : expiresAtMs
}

/** When a task gives up its own id. */
export function ownIdUntilMsOf({ kind, dueAtMs, details = {} }: TaskFields): number {
  const { state, endedAtMs, ownIdUntilMs = dueAtMs } = details
  if (state === undefined) return Infinity
  const name = state === 'dead' ? 'deadLetterMs' : 'retentionMs'
  const change = kind.queue.periodChanges[name]
  if (change === undefined || details[name] !== undefined) return ownIdUntilMs
  // Releases before 0.5.0 have not stored the end in a remembered row.
  return correctedExpiry(
    change,
    endedAtMs ?? Math.min(change.atMs, ownIdUntilMs - change.firstPeriodMs),
    ownIdUntilMs,
  )
}

/** Like `TaskFields.dueAtMs`, but by the present settings of the queue. */
export function presentDueAtMs(task: TaskFields): number {
  const { state, ownId, dedupUntilMs = 0, shelf } = task.details ?? {}
  if (state === 'dead') return ownIdUntilMsOf(task)
  if (state === 'remembered' && ownId !== undefined) return Math.max(dedupUntilMs, ownIdUntilMsOf(task))
  if (shelf === undefined) return task.dueAtMs
  const endedAtMs = shelf.state === 'dead' ? shelf.firstEndedAtMs : shelf.lastEndedAtMs
  const dueAtMs = shelf.state === 'waiting' ? Infinity : task.dueAtMs
  const expiresAtMs = correctedExpiry(changeSinceShelving(task), endedAtMs ?? Infinity, dueAtMs)
  return Math.min(dueAtMs, expiresAtMs, shelf.rewriteAtMs ?? Infinity, shelf.deadlineAtMs ?? Infinity)
}

/** Takes the row of a shelf. After a change, only its tasks tell when they expire, so the shelf must return. */
export function changeSinceShelving({ kind, ticket, details }: TaskFields): PeriodChange | undefined {
  const { deadLetterMs, retentionMs } = kind.queue.periodChanges
  const { state } = details!.shelf!
  const change = state === 'dead' ? deadLetterMs : state === 'remembered' ? retentionMs : undefined
  return change !== undefined && ticket < change.ticket ? change : undefined
}
