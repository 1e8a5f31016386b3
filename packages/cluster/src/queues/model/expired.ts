import type { TaskError } from '../../base/tasks/task-error.ts'

/** The error of a task that has missed its deadline, as JSON. It belongs to no attempt. */
export const EXPIRED: string = JSON.stringify({
  name: 'TaskExpiredError',
  message: 'the task has expired while it waited',
  code: 'TASK_EXPIRED',
} satisfies TaskError)

/** Replaces `EXPIRED` after a lost attempt, whose outcome is unknown. */
export const LOST_AT_DEADLINE: string = JSON.stringify({
  name: 'WorkerLostError',
  message: 'the task may have run on a worker that was lost, and no retry could start before its deadline',
} satisfies TaskError)
