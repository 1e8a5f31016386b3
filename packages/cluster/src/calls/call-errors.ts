import { ConclaveError, type Outcome } from '@conclave/core'
import type { TaskError } from '../base/tasks/task-error.ts'

/** The called task has thrown an error. */
export class CallFailedError extends ConclaveError {
  override readonly name = 'CallFailedError'
  /** What the task threw. */
  readonly error: TaskError
  /** The node that ran the task. */
  readonly nodeId: string
  constructor(task: string, nodeId: string, error: TaskError) {
    super(`the call of '${task}' failed on node ${nodeId}: ${error.message}`, {
      code: 'CALL_FAILED',
      outcome: 'unknown',
    })
    this.error = error
    this.nodeId = nodeId
  }
}

/** Every node that ran the call has died, or could no longer be reached. The task may have had effects. */
export class CallLostError extends ConclaveError {
  override readonly name = 'CallLostError'
  constructor(task: string, attempts: number, reason?: string) {
    const nodes = attempts === 1 ? 'the node' : `${attempts} nodes, one after the other,`
    super(reason ?? `${nodes} died while running '${task}'; it may end its process`, {
      code: 'CALL_LOST',
      outcome: 'unknown',
    })
  }
}

/** No reachable and healthy node has the called task. */
export class NoTaskNodeError extends ConclaveError {
  override readonly name = 'NoTaskNodeError'
  constructor(task: string, tasks: readonly string[], outcome: Outcome, reason?: string) {
    const known = tasks.length === 0 ? 'no node can be reached' : `the nodes have ${tasks.join(', ')}`
    super(`no node runs '${task}': ${reason ?? known}`, { code: 'NO_TASK_NODE', outcome, retryable: true })
  }
}
