import { handlerNameOf } from '../../base/tasks/task-names.ts'
import { isTaskNamed } from '../../base/tasks/task.ts'
import { CALLS_QUEUE } from '../../queues/model/calls-queue.ts'
import type { ServedWork } from '../records/program-records.ts'
import type { BacklogSpec } from '../../dispatch/backlog.ts'
import type { WorkerLoad } from '../../dispatch/worker-load.ts'

/** Bounds the record of a program. A full list may lack names, so it matches all work. */
export const MAX_SERVED_NAMES = 500

/**
 * Adds what these workers serve, and returns `known` itself if nothing is new. It never removes a name, because a copy that starts
 * or stops shows only some of its queues.
 */
export function learnWork(
  known: ServedWork | undefined,
  workers: readonly WorkerLoad[],
): ServedWork | undefined {
  const able = workers.filter(({ tasks }) => tasks.length > 0)
  if (able.length === 0) return known
  // The id of a pool is `NODE/QUEUE` or `NODE/QUEUE/NUMBER`.
  const pools = able.filter(({ workerId, nodeId }) => workerId !== nodeId)
  const queues = union(
    known?.queues ?? [],
    pools.map(({ workerId }) => workerId.split('/')[1]!),
  )
  const tasks = union(
    known?.tasks ?? [],
    able.flatMap(worker => worker.tasks),
  )
  return queues.length === known?.queues.length && tasks.length === known.tasks.length
    ? known
    : { queues, tasks }
}

/**
 * Whether a program should start a copy for tasks that none of its running copies can take. `own` is absent for the unnamed
 * program, which tries all work outside the queues of the `named` programs.
 */
export function wakesFor(
  spec: BacklogSpec,
  own: ServedWork | undefined,
  named: readonly ServedWork[],
): boolean {
  const queue = spec.queue ?? spec.handlerQueue
  const hasQueue = ({ queues }: ServedWork): boolean => queue !== undefined && queues.includes(queue)
  if (own === undefined) return !named.some(hasQueue)
  const { queues, tasks } = own
  if (hasQueue(own) || Math.max(queues.length, tasks.length) >= MAX_SERVED_NAMES) return true
  if (named.some(hasQueue)) return false
  // A module's functions run the tasks of any queue. Handlers only help with jobs and calls.
  const functions = queues.length === 0 ? tasks : tasks.filter(task => task.includes('#'))
  if (functions.some(task => isTaskNamed(task, spec.task))) return true
  return (
    (queue === undefined || queue === CALLS_QUEUE) &&
    queues.some(each => handlerNameOf({ queue: each, handlers: tasks }, spec) !== undefined)
  )
}

function union(known: readonly string[], seen: readonly string[]): readonly string[] {
  return [...new Set([...known, ...seen])].slice(0, MAX_SERVED_NAMES)
}
