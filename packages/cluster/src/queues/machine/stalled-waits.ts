import type { TaskId } from '../../base/tasks/task-id.ts'
import { NONE, type Row } from '../ledger/structures/columns.ts'
import type { Shelf } from '../ledger/tasks/shelf.ts'
import type { StalledWaits } from '../model/messages.ts'
import { Phase } from '../ready/ready-tasks.ts'
import type { Shelving } from '../rules/cold/shelving.ts'
import type { QueueState } from '../state/queue-state.ts'

/** Bounds the answer. Later answers have the further tasks. */
const MAX_IDS = 10_000

/** Returns the tasks that a link waits for, and that no node can run. A task behind such a task counts too. */
export function stalledWaits(
  { ledger, tasks, ready, subscribers, deferred }: QueueState,
  shelving: Shelving,
  link: number,
  stalls: ReadonlyMap<string, string | undefined>,
): StalledWaits {
  const usesStore = ledger.shelves.size + tasks.loans.size > 0
  if (!usesStore && ![...stalls.values()].some(reason => reason !== undefined)) return []
  const reasonOfShelf = (shelf: Shelf | undefined): string | undefined => {
    const problem = shelf && shelving.problemOf(shelf)
    if (problem !== undefined) return `the store's object ${shelf!.summary.object} ${problem}`
    return shelf?.summary.state === 'waiting' ? stalls.get(shelf.kind.id) : undefined
  }
  const reasonOfRow = (row: Row): string | undefined => {
    const phase = ready.phaseOf(row)
    if (phase !== Phase.ready && phase !== Phase.behind) return undefined
    const loan = tasks.loans.of(row)
    const problem = loan && shelving.loans.problemOf(loan)
    if (problem !== undefined) return `the store's object ${loan!.object} ${problem}`
    const shelf = deferred.shelfOfId(tasks.ids[row]!) ?? ready.shelfWaits.firstOfOrder(row)
    return shelf === undefined ? stalls.get(tasks.kinds[row]!.id) : reasonOfShelf(shelf)
  }
  const byReason = new Map<string, TaskId[]>()
  let left = MAX_IDS
  for (const id of subscribers.watchedBy(link)) {
    const row = ledger.findLive(id)
    const reason =
      row === NONE ? reasonOfShelf(ledger.shelves.withId(id)) : reasonOfRow(ready.order.blockerOf(row))
    if (reason === undefined) continue
    if (!byReason.has(reason)) byReason.set(reason, [])
    byReason.get(reason)!.push(id)
    if (--left === 0) break
  }
  return [...byReason]
}
