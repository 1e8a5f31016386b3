import { isCount, isRecord } from '@conclave/core'
import { isLabels } from '../tasks/task-options.ts'
import type { ServedQueue } from './node-report.ts'

/** The data of a worker in the registry, for other processes. @internal */
export interface WorkerPayload {
  readonly slots: number
  readonly tasks: readonly string[]
  readonly labels: readonly string[]
  /** A hash of the node's task code. Absent without task modules. */
  readonly codeVersion?: string | undefined
  /** How many threads the slots share. Absent: each slot has its own thread. */
  readonly threads?: number | undefined
  /** The node's priority in the election. Absent for 0. */
  readonly priority?: number | undefined
  /** Why the node gets no work: the reason of its last failed health check. Absent while it is healthy. */
  readonly healthProblem?: string | undefined
  /** The queues with slots of their own, which are part of `slots`. Absent if there are none. */
  readonly queues?: readonly ServedQueue[] | undefined
  readonly pid: number
  /** The name of the machine. */
  readonly host: string
}

/** Whether the worker takes tasks of this queue. */
export function servesQueue({ tasks, queues }: WorkerPayload, queue: string): boolean {
  return queues === undefined ? tasks.length > 0 : queues.some(pool => pool.queue === queue)
}

/** Whether `value` is a worker's registry payload. */
export function isWorkerPayload(value: unknown): value is WorkerPayload {
  if (!isRecord(value)) return false
  const { slots, tasks, labels, pid, host } = value
  return (
    isCount(slots) &&
    isCount(pid) &&
    typeof host === 'string' &&
    Array.isArray(tasks) &&
    tasks.every(task => typeof task === 'string') &&
    isLabels(labels)
  )
}
