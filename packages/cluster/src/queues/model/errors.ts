import { ConclaveError } from '@conclave/core'
import { summaryOf, type TaskError } from '../../base/tasks/task-error.ts'
import { refusalKindOf } from './limits.ts'

export { StoreUnavailableError } from '../../storage/store/store-errors.ts'

/** The link broke during a request, and the next leader has found its work done. It cannot tell who has done it. @internal */
export function answerLost(doubt: string): ConclaveError {
  return new ConclaveError(`the answer was lost with a leader or a connection, so it is unknown ${doubt}`, {
    code: 'ANSWER_LOST',
    outcome: 'unknown',
  })
}

/**
 * The queue had no room during the whole wait, so the task was not added. At the cluster's limit of queues or of task names,
 * the error comes at once, and is not `retryable`.
 */
export class QueueFullError extends ConclaveError {
  override readonly name = 'QueueFullError'
  /** The name of the queue. */
  readonly queue: string
  constructor(queue: string, reason: string) {
    const retryable = refusalKindOf(reason) === 'room'
    const message = retryable
      ? `the queue '${queue}' is full: ${reason}`
      : `the queue '${queue}' cannot take this task: ${reason}; use fewer names, or remove a queue`
    super(message, { code: 'QUEUE_FULL', retryable })
    this.queue = queue
  }
}

/** The session of this process expired while an add was in flight, and no leader remembers the add. */
export class AddUnknownError extends ConclaveError {
  override readonly name = 'AddUnknownError'
  constructor() {
    super('the session expired before the add was confirmed; add it again with a dedupKey', {
      code: 'ADD_UNKNOWN',
      outcome: 'unknown',
    })
  }
}

/** No task has this id, or its outcome is no longer kept. */
export class TaskNotFoundError extends ConclaveError {
  override readonly name = 'TaskNotFoundError'
  /** The id of the task. */
  readonly taskId: string
  constructor(taskId: string, what = `there is no task '${taskId}', or its outcome is no longer kept`) {
    super(what, { code: 'TASK_NOT_FOUND' })
    this.taskId = taskId
  }
}

/** A task of a queue has failed for good. */
export class TaskFailedError extends ConclaveError {
  override readonly name = 'TaskFailedError'
  /** The id of the task. */
  readonly taskId: string
  /** What its last attempt threw. */
  readonly error: TaskError
  constructor(taskId: string, error: TaskError) {
    super(`task ${taskId} has failed: ${summaryOf(error)}`, {
      code: 'TASK_FAILED',
      outcome: error.name === 'WorkerLostError' ? 'unknown' : 'not-applied',
    })
    this.taskId = taskId
    this.error = error
  }
}

/** A task of a queue was cancelled, so it has no result. */
export class TaskCancelledError extends ConclaveError {
  override readonly name = 'TaskCancelledError'
  /** The id of the task. */
  readonly taskId: string
  constructor(taskId: string) {
    super(`task ${taskId} was cancelled`, { code: 'TASK_CANCELLED' })
    this.taskId = taskId
  }
}

/** Nodes run, but none of them can run this task. The task stays in its queue. */
export class TaskStalledError extends ConclaveError {
  override readonly name = 'TaskStalledError'
  /** The id of the task. */
  readonly taskId: string
  constructor(taskId: string, reason: string) {
    super(`task ${taskId} still waits in its queue, because ${reason}`, {
      code: 'TASK_STALLED',
      retryable: true,
    })
    this.taskId = taskId
  }
}

/** Another program has changed or removed a znode of the queues. */
export class CorruptQueueError extends ConclaveError {
  override readonly name = 'CorruptQueueError'
  constructor(path: string, cause?: unknown) {
    super(`${path} is missing, or is not what a leader has written there`, { code: 'CORRUPT_QUEUE', cause })
  }
}

/** Only a leader can answer this request, and none has served the queues in time. */
export class NoQueueLeaderError extends ConclaveError {
  override readonly name = 'NoQueueLeaderError'
  constructor(timeoutMs: number, reason: string = 'start a node, or upgrade the leader') {
    super(`no leader has served the queues within ${timeoutMs} ms; ${reason}`, {
      code: 'NO_QUEUE_LEADER',
      retryable: true,
    })
  }
}

/** The schema of a task has refused an input, or no node can keep a large input. The task was not added. */
export class InvalidInputError extends ConclaveError {
  override readonly name = 'InvalidInputError'
  constructor(task: string, problem: string, cause?: unknown) {
    super(`the input of '${task}' is invalid: ${problem}`, { code: 'INVALID_INPUT', cause })
  }
}
