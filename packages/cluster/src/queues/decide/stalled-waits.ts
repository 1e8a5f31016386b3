import { NONE } from '../ledger/columns.ts'
import type { StalledWaits } from '../model/messages.ts'
import { Phase } from '../schedule/scheduler.ts'
import type { QueueState } from './queue-state.ts'

/** Bounds the answer. The producer learns of the other tasks when it has given these up. */
const MAX_IDS = 10_000

/** Returns the tasks that a visitor waits for, and that no node can run. A task behind such a task counts too. */
export function stalledWaits(
  { ledger, tasks, scheduler, audience }: QueueState,
  visitor: number,
  stalls: ReadonlyMap<string, string | undefined>,
): StalledWaits {
  if (![...stalls.values()].some(reason => reason !== undefined)) return []
  const byReason = new Map<string, number[]>()
  let left = MAX_IDS
  for (const id of audience.watchedBy(visitor)) {
    const slot = ledger.findLive(id)
    if (slot === NONE) continue
    const first = scheduler.order.firstBefore(slot)
    const reason = scheduler.phaseOf(first) === Phase.ready ? stalls.get(tasks.kinds[first]!.id) : undefined
    if (reason === undefined) continue
    if (!byReason.has(reason)) byReason.set(reason, [])
    byReason.get(reason)!.push(id)
    if (--left === 0) break
  }
  return [...byReason]
}
