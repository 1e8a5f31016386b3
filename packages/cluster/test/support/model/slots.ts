import { vi } from 'vitest'
import { KindBacklog } from '../../../src/queues/machine/kind-backlog.ts'
import type { NewTask } from './actions.ts'

/** More than any history needs, so only the limits of queues hold tasks back. */
export const MANY_SLOTS = 500

export interface Workers {
  readonly slots: number
  /** The workers are applications, which have these slots for each queue. */
  readonly hasHandlers: boolean
  readonly takesBatches: boolean
}

/** What the slots must know of a task of the model. */
interface Task extends NewTask {
  readonly state: string
  readonly queue: unknown
  readonly worker?: string | undefined
}

/** One worker has no labels, and each of the `labels` has a worker of its own. */
export function hasFreeSlot(
  task: Task,
  all: readonly Task[],
  labels: ReadonlySet<string>,
  { slots, hasHandlers }: Workers,
): boolean {
  const running = all.filter(
    ({ state, queue }) => state === 'running' && (!hasHandlers || queue === task.queue),
  )
  return (task.options.needs ?? [undefined, ...labels]).some(
    label => running.filter(({ worker }) => worker === label).length < slots,
  )
}

/** Lets the leader take all tasks for short, so that workers fetch them ahead. No history has enough tasks to teach it that. */
export function fetchAhead(): Disposable {
  const { advance } = KindBacklog.prototype
  return vi.spyOn(KindBacklog.prototype, 'advance').mockImplementation(function (this: KindBacklog) {
    this.averageRunMs = 10
    return advance.call(this)
  })
}
