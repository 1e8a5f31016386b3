import { NewerFormatError } from '@conclave/core'
import { formatTaskId, type TaskId } from '../../base/tasks/task-id.ts'
import { CorruptQueueError } from '../model/errors.ts'

/** How often the leader looks again for an object that is missing or damaged. */
export const LOOK_AGAIN_MS = 60_000

/** Returns `undefined` if the object is damaged. */
export function unlessDamaged<T>(decode: () => T): T | undefined {
  try {
    return decode()
  } catch (error) {
    if (error instanceof CorruptQueueError || error instanceof NewerFormatError) return undefined
    throw error
  }
}

/** The error of a task that an operator has given up, as JSON. */
export function lostError(id: TaskId): string {
  const message = `task ${formatTaskId(id)} was lost with an object of the store`
  return JSON.stringify({ name: 'TaskNotFoundError', message, code: 'TASK_NOT_FOUND' })
}
