// Converts between the messages on the wire and the events and effects of the `DispatchMachine`.

import { CODE_VERSION, poolIdOf } from '../../base/link/messages.ts'
import type { LeaderMessage, PoolIntroduction, WorkerIntroduction } from '../../base/link/messages.ts'
import type { Assignment, LinkedWorker } from '../dispatch-events.ts'

type AssignMessage = LeaderMessage & { readonly type: 'assign' }
export type Description = Omit<LinkedWorker, 'isSelf' | 'held'>

export function describeNode(workerId: string, node: Omit<WorkerIntroduction, 'sentAt'>): Description {
  const { incarnation, slots, tasks, withheldTasks, labels, queues } = node
  // Drop a version that would need escapes, because each recorded result contains it unescaped.
  const codeVersion = CODE_VERSION.exec(node.codeVersion ?? '')?.[0]
  const abilities = { slots, tasks, withheldTasks, labels, queues }
  return { workerId, incarnation, codeVersion, ...abilities }
}

export function describePool(nodeId: string, pool: PoolIntroduction): Description {
  const { name, queue, hasHandlers, helpsWith, isPaused } = pool
  const worker = describeNode(poolIdOf(nodeId, name), pool)
  return { ...worker, queues: [queue], hasHandlers, helpsWith, isPaused }
}

/** Returns the message for the items from `start` to `end`. */
export function assignMessageOf(
  { spec, timeoutMs, priority, items, isLent, isLazy, isPaced, isLimited, interleaving }: Assignment,
  [start, end]: readonly [number, number],
  stamps: Pick<AssignMessage, 'submittedAtMs' | 'fencingToken' | 'assignedAt'>,
): AssignMessage {
  return {
    type: 'assign',
    jobId: spec.id,
    queue: spec.queue,
    task: spec.task,
    attempts: spec.attempts,
    isAtMostOnce: spec.hasOneAttempt || undefined,
    timeoutMs,
    priority,
    isLent,
    isLazy,
    isPaced,
    isLimited,
    interleaving: interleaving && { ...interleaving, sequence: interleaving.sequence.slice(start, end) },
    items: items.slice(start, end),
    ...stamps,
  }
}
