import type { TaskError } from '../../base/tasks/task-error.ts'

/** The queue of durable calls. Its callers get the errors, so it keeps no dead letters. */
export const CALLS_QUEUE = 'conclave.calls'

/** The error of a durable call also names the node of its last attempt. */
export interface CallError extends TaskError {
  readonly workerId?: string | undefined
}

/** Takes and returns the error as JSON. */
export function toCallError(error: string, workerId: string): string {
  return JSON.stringify({ ...(JSON.parse(error) as TaskError), workerId } satisfies CallError)
}
