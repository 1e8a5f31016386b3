import { ConclaveError } from '@conclave/core'
import { RETURNED, type Ending } from './outcome.ts'
import { failureOf, type TaskError } from './task-error.ts'

/** How long a task may run after its signal was aborted. After that, its thread ends. */
export const ABORT_GRACE_MS = 1_000
/** How long the programs of an aborted attempt have between SIGTERM and SIGKILL. Their thread must outlive them to reap them. */
export const PROGRAM_GRACE_MS = 500
/** This variable of the environment names the attempt that has started a program. */
export const PROGRAM_VARIABLE = 'CONCLAVE_ATTEMPT'

/**
 * Why the signal of a task aborts. `timeout`: the attempt takes longer than its job allows. `unneeded`: the task was cancelled or
 * removed. See `TaskAbortedError.abortCode` for the others.
 */
export type AbortReason = 'timeout' | 'unneeded' | 'lost' | 'leaving' | 'crashed' | 'cutOff' | 'ended'

const CAUSES = {
  unneeded: ['TASK_CANCELLED', 'its result is not needed any more'],
  lost: ['TASK_LOST', 'its result is not needed any more'],
  ended: ['ATTEMPT_ENDED', 'its result is not needed any more'],
  leaving: ['WORKER_CLOSING', 'its node leaves the cluster'],
  crashed: ['TASK_CRASHED', 'it has thrown an error that nothing caught'],
  cutOff: ['WORKER_CUT_OFF', 'its node has lost contact with the cluster'],
} as const

/** An attempt at a task took longer than the `timeoutMs` of its job. */
export class TaskTimeoutError extends ConclaveError {
  override readonly name = 'TaskTimeoutError'
  /** Like `TaskAbortedError.abortCode`, so that one field tells all reasons of a task's signal apart. */
  readonly abortCode = 'TASK_TIMEOUT'
  constructor(timeoutMs: number) {
    super(`the task ran for longer than ${timeoutMs} ms`, { code: 'TASK_TIMEOUT' })
  }
}

/** Nobody waits for the result of this attempt any more. */
export class TaskAbortedError extends ConclaveError {
  override readonly name = 'TaskAbortedError'
  /**
   * The cause. `code` is `TASK_ABORTED` for all of them.
   *
   * - `TASK_CANCELLED`: the task, its job or its call was cancelled, removed or given up.
   * - `WORKER_CLOSING`: the worker or its node shuts down.
   * - `WORKER_CUT_OFF`: the worker has lost contact with the cluster, and may soon lose the task.
   * - `TASK_LOST`: the task has moved or ended while the worker was cut off or blocked.
   * - `TASK_CRASHED`: the task's code has thrown an error that nothing caught.
   * - `ATTEMPT_ENDED`: only for the signal of a step, whose task has not waited for it.
   */
  readonly abortCode:
    'TASK_CANCELLED' | 'WORKER_CLOSING' | 'WORKER_CUT_OFF' | 'TASK_LOST' | 'TASK_CRASHED' | 'ATTEMPT_ENDED'
  constructor(reason: Exclude<AbortReason, 'timeout'>) {
    const [abortCode, why] = CAUSES[reason]
    super(`the task must end: ${why}`, { code: 'TASK_ABORTED' })
    this.abortCode = abortCode
  }
}

/** Returns the error that the task finds as its signal's `reason`. */
export function abortErrorOf(reason: AbortReason, timeoutMs: number): ConclaveError {
  return reason === 'timeout' ? new TaskTimeoutError(timeoutMs) : new TaskAbortedError(reason)
}

/** Returns how an aborted attempt ends. What the task returns or throws after the abort does not matter. */
export function endOfAborted(reason: AbortReason, timeoutMs: number): Ending {
  if (reason !== 'timeout') return RETURNED
  const { name, message } = new TaskTimeoutError(timeoutMs)
  return failureOf({ name, message })
}

/** Returns the end of an attempt that had begun, and whose task runs again. See `isInterrupted`. */
export function interruptionOf(reason: AbortReason): Ending {
  const { name, message, code } = abortErrorOf(reason, 0)
  return { end: 'returned', json: JSON.stringify({ name, message, code }) }
}

/** Returns how an attempt ends whose code has thrown an error that nothing caught. */
export function crashOf(cause: TaskError): Ending {
  return failureOf({
    name: 'TaskCrashedError',
    message: `the task brought its thread down: ${cause.message}`,
    cause,
  })
}
