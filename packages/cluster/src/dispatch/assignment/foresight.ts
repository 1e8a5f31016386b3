import type { Entry } from '../agenda.ts'
import { isSuitable } from './suitability.ts'
import type { WorkerLoad } from '../worker-load.ts'

/**
 * About the time of a commit. A task waits for a commit before it begins on the leader's own node, so shorter
 * tasks prefer the idle slots of other nodes.
 */
export const COMMIT_MS = 2

/**
 * Returns the worker of the leader's own node if it is the best place for `count` new tasks. That holds if no other worker can run
 * them. It also holds for short tasks while the worker has little to do, because they need no hop over the network.
 */
export function ownWorkerFor(
  entry: Entry,
  count: number,
  usable: readonly WorkerLoad[],
  nowMs: number,
): WorkerLoad | undefined {
  const { spec, averageRunMs } = entry.backlog
  // Never foresee a task with one attempt. A wrong record would use that attempt up.
  if (spec.hasOneAttempt) return undefined
  const able = usable.filter(worker => worker.canRun(spec))
  const own = able.find(({ isSelf }) => isSelf)
  if (own === undefined || own.isSick || !own.isFreeAt(nowMs) || !isSuitable(own, entry, nowMs))
    return undefined
  const tasks = own.inFlightCount + count
  if (able.length === 1) return tasks <= own.slots ? own : undefined
  return 2 * tasks <= own.slots && tasks * averageRunMs < COMMIT_MS ? own : undefined
}
