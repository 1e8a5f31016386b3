import type { WaitOptions } from '@conclave/recipes'
import { innerAddressOf, splitAddress, type TaskAddress } from '../../base/tasks/own-id.ts'
import { formatTaskId, parseTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { NoQueueLeaderError, TaskNotFoundError } from '../model/errors.ts'
import type { TaskView } from '../model/messages.ts'
import type { QueueConnection } from './queue-connection.ts'

/** How a caller names a task. */
export type TaskReference = TaskId | TaskAddress

export function formatReference(reference: TaskReference): string {
  return typeof reference === 'string' ? reference : formatTaskId(reference)
}

/** Never caches, because own ids can be reused. Throws `TaskNotFoundError` and `NoQueueLeaderError`. */
export async function resolveReference(
  connection: QueueConnection,
  address: TaskReference,
  options: WaitOptions | undefined,
): Promise<TaskId> {
  if (typeof address !== 'string') return address
  const found = await connection.ask<TaskId | null>({ type: 'resolve', address }, options)
  if (found !== null) return found
  const inner = innerAddressOf(address)
  if (inner !== undefined) return resolveReference(connection, inner, options)
  // The name may be the generated id of an ended task, which only `inspect` finds.
  const [queue, ownId] = splitAddress(address)
  const id = parseTaskId(ownId)
  const view =
    id === undefined ? null : await connection.ask<TaskView | null>({ type: 'inspect', id }, options)
  if (view?.queue === queue) return view.id
  throw new TaskNotFoundError(address)
}

/** Like `resolveReference`, but it waits for as long as no node runs. */
export async function awaitReference(
  connection: QueueConnection,
  address: TaskReference,
  signal: AbortSignal | undefined,
): Promise<TaskId> {
  for (let hasReason = false; ;) {
    try {
      return await resolveReference(connection, address, { signal })
    } catch (error) {
      if (!(error instanceof NoQueueLeaderError)) throw error
      // A node that has just been elected may not serve the queues yet.
      const hadReason = hasReason
      hasReason = (await connection.whyUnserved()) !== undefined
      if (hadReason && hasReason) throw error
    }
  }
}
