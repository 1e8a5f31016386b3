// These functions infer which tasks of a worker have begun. A worker may hold more tasks than it has slots.
// It reports their starts late, and never if it dies.

import type { Loss } from '../../base/tasks/retry-rules.ts'
import { IN_SLOT } from '../attempt-table.ts'
import type { BacklogSpec, Item } from '../backlog.ts'
import type { WorkerLoad } from '../worker-load.ts'

export interface HeldTask {
  readonly spec: BacklogSpec
  readonly item: Item
  readonly priority: number
  /** See `AttemptTable`. */
  readonly rank: number
}

/** Returns how each task of a worker is lost if its node dies now. One task per slot counts as begun. */
export function lossesOf(
  worker: WorkerLoad,
  hasSuspect: boolean,
  isAtMostOnce: (task: HeldTask) => boolean,
): [HeldTask, Loss][] {
  const isAlone = worker.node.inFlightCount === 1
  return inOrderOfStart(worker).map((task, at) => {
    const hasBegun = task.rank <= IN_SLOT || worker.inFlightCount <= worker.slots || isAtMostOnce(task)
    if (!hasBegun) return [task, at < worker.slots ? 'lostInDoubt' : 'lostWaiting']
    return [task, isAlone ? 'lostAlone' : hasSuspect ? 'lostInDoubt' : 'lostAmongOthers']
  })
}

/** Whether the worker has tasks of a queue that are not known to have begun. */
export function holdsQueued(worker: WorkerLoad): boolean {
  for (const { spec, attempts } of worker.inFlight)
    if (spec.queue !== undefined && attempts.size > attempts.begun) return true
  return false
}

function inOrderOfStart(worker: WorkerLoad): HeldTask[] {
  const tasks = [...worker.inFlight].flatMap(({ spec, attempts, priority }) =>
    attempts.items().map(item => ({ spec, item, priority, rank: attempts.rankOf(item[0]) })),
  )
  return tasks.sort((a, b) => (Math.min(a.rank, b.rank) >= 0 && b.priority - a.priority) || a.rank - b.rank)
}
