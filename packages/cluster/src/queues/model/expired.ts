import type { TaskError } from '../../base/tasks/task-error.ts'

/** The error of a task that has missed its deadline, as JSON. It belongs to no attempt. */
export const EXPIRED: string = JSON.stringify({
  name: 'TaskExpiredError',
  message: 'the task has expired while it waited',
  code: 'TASK_EXPIRED',
} satisfies TaskError)
