import { moduleAwaited } from '../../base/members/module-claims.ts'
import type { Entry } from '../agenda.ts'
import type { BacklogSpec } from '../backlog.ts'
import type { WorkerLoad } from '../worker-load.ts'

/**
 * The node of a leader that only leads gets tasks of a backlog only if no other worker has been able to run them for this long. Other
 * workers may be about to link. A task that kills its process should not reach the leader first.
 */
export const SELF_AFTER_MS = 1_000

/** Returns why none of the workers can run the tasks, or `undefined` if one can. */
export function stallOf(spec: BacklogSpec, workers: readonly WorkerLoad[]): string | undefined {
  const { task, needs, queue, handlerQueue } = spec
  if (workers.some(worker => worker.canRun(spec))) return undefined
  const serving = workers.filter(worker => worker.serves(queue))
  const knowing = serving.filter(worker => worker.isResponsive && worker.knows(spec))
  const labelled = knowing.filter(worker => worker.hasLabels(needs))
  if (labelled.some(({ isPaused }) => isPaused))
    return `the workers with the task '${task}' are paused or blocked`
  if (serving.some(worker => worker.withholds(spec) && worker.hasLabels(needs)))
    return `the nodes that could run '${task}' fail their health checks`
  if (knowing.length > 0) return `no node with the task '${task}' has the labels ${needs.join(', ')}`
  if (serving.some(worker => worker.knows(spec)))
    return `the workers with the task '${task}' are not connected`
  if (serving.length === 0 && queue !== undefined) return `no node or worker serves the queue '${queue}'`
  const handlers = serving.flatMap(worker => (worker.hasHandlers ? worker.namesOf(spec) : []))
  if (handlers.length > 0) return moduleAwaited(task, handlers)
  if (handlerQueue !== undefined) return `no worker of the queue '${handlerQueue}' has the task '${task}'`
  const known = [...new Set(serving.flatMap(worker => worker.tasksFor(queue)))].sort()
  const some = `${known.slice(0, 20).join(', ')}${known.length > 20 ? ', ...' : ''}`
  return `no node has the task '${task}'${known.length === 0 ? '' : `; the nodes have ${some}`}`
}

export function isSuitable(worker: WorkerLoad, { backlog, unableSinceMs }: Entry, nowMs: number): boolean {
  return (
    worker.canRun(backlog.spec) && (!worker.isReserve || nowMs - (unableSinceMs ?? nowMs) >= SELF_AFTER_MS)
  )
}

/** Whether queued tasks take all slots that this backlog could use. */
export function isCrowdedOut(spec: BacklogSpec, workers: readonly WorkerLoad[]): boolean {
  return workers
    .filter(worker => worker.canRun(spec))
    .every(
      ({ idleSlots, inFlight }) =>
        idleSlots <= 0 && [...inFlight].every(each => each.spec.queue !== undefined),
    )
}
