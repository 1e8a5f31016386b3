import type { TaskError } from '../../../base/tasks/task-error.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import { EXPIRED, LOST_AT_DEADLINE } from '../../model/expired.ts'
import { Phase } from '../../ready/ready-tasks.ts'
import type { AdmissionState } from '../../state/queue-state.ts'
import { endTask } from './endings.ts'
import { addFailureTask, failingTaskOf } from './failure-tasks.ts'

/** Ends a task whose deadline has passed, unless an attempt runs. `ReadyTasks.place` sets its timer again after that attempt. */
export function onDeadline(state: AdmissionState, row: Row): void {
  const { ready, running } = state
  const task = failingTaskOf(state, row)
  // Only the worker knows whether a held task has begun.
  if (ready.phaseOf(row) === Phase.held)
    return state.effects.dispatch({ type: 'backlogsRestricted', backlogIds: [task.kind.id] })
  if (ready.phaseOf(row) === Phase.running) return
  if (running.mayReport(row)) return ready.timers.set(row, running.knownAtMs)
  const attempt = (task.details!.attempts ?? 0) + 1
  const error = isLoss(task.details!.error) ? LOST_AT_DEADLINE : EXPIRED
  state.feeds.explainFailure({ queue: task.kind.queue.name, attempt, workerId: '', error })
  state.log.write(['expire', task.id])
  endTask(state, row, ['failed', error])
  addFailureTask(state, task, error)
}

function isLoss(lastError: string | undefined): boolean {
  return lastError !== undefined && (JSON.parse(lastError) as TaskError | null)?.name === 'WorkerLostError'
}
