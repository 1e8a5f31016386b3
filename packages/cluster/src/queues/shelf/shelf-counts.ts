// Counts the tasks on shelves from their summaries. No function here needs the store.

import type { KindEntry, QueueEntry } from '../ledger/catalogue/catalogue.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type { Shelves } from '../ledger/shelves/shelves.ts'
import type { StoredTasks } from '../model/views.ts'

export interface ShelvedCounts {
  readonly waiting: number
  readonly delayed: number
  readonly dead: number
  /** Since when the oldest waiting task has been due. */
  readonly dueAtMs: number
}

export function* shelvesOf(shelves: Shelves, queue: QueueEntry): Generator<Shelf> {
  if (queue.shelvedBytes > 0)
    for (const [kind, { all }] of shelves.byKind) if (kind.queue === queue) yield* all
}

/** A summary has only the first and the last due time. Between the two, one task counts as waiting. */
export function countShelved(shelves: Shelves, kind: KindEntry, nowMs: number): ShelvedCounts {
  const counts = { waiting: 0, delayed: 0, dead: 0, dueAtMs: Infinity }
  for (const { summary } of shelves.byKind.get(kind)?.all ?? []) {
    const { state, count, dueAtMs, lastDueAtMs } = summary
    if (state === 'dead') counts.dead += count
    if (state === 'dead' || state === 'remembered') continue
    const due = state === 'waiting' || lastDueAtMs <= nowMs ? count : Number(dueAtMs <= nowMs)
    counts.waiting += due
    counts.delayed += count - due
    if (due > 0) counts.dueAtMs = Math.min(counts.dueAtMs, dueAtMs)
  }
  return counts
}

/** The objects and the bytes include the own ids and dedup keys of ended tasks. */
export function storedOf(shelves: Iterable<Shelf>): StoredTasks {
  const stored = { tasks: 0, objects: 0, bytes: 0 }
  for (const { summary } of shelves) {
    if (summary.state !== 'remembered') stored.tasks += summary.count
    stored.objects++
    stored.bytes += summary.bytes
  }
  return stored
}

/** The own ids and dedup keys of ended tasks. */
export function rememberedOn(shelves: Iterable<Shelf>): { readonly keys: number; readonly bytes: number } {
  const remembered = { keys: 0, bytes: 0 }
  for (const { summary } of shelves) {
    if (summary.state !== 'remembered') continue
    remembered.keys += summary.count
    remembered.bytes += summary.bytes
  }
  return remembered
}
