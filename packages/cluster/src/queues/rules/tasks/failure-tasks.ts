import { DEFAULT_ATTEMPTS } from '../../../base/tasks/retry-rules.ts'
import { formatTaskId, type TaskId } from '../../../base/tasks/task-id.ts'
import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import type { TaskFields } from '../../ledger/tasks/task-table.ts'
import type { FailedTask } from '../../model/views.ts'
import type { AdmissionState } from '../../state/queue-state.ts'
import { boundedError } from './attempt-notes.ts'
import { internKind } from './kinds.ts'

/**
 * Adds the `failureTask` of the queue, if it has one. Call this in the group of the record that fails the task for good. `error`
 * is JSON. Nobody could repeat the add, so it ignores all limits.
 */
export function addFailureTask(state: AdmissionState, failed: TaskFields, error: string): void {
  const { name, settings } = failed.kind.queue
  const { ownId, parentId, isAfterFailure, trace } = failed.details ?? {}
  if (settings.failureTask === undefined || isAfterFailure) return
  const { task, queue = name } = settings.failureTask
  const kind = internKind(state, { queue, task, attempts: DEFAULT_ATTEMPTS }, true) as KindEntry
  const input: FailedTask = {
    id: formatTaskId(failed.id),
    ownId,
    queue: name,
    task: failed.kind.kind.task,
    parentId: parentId === undefined ? undefined : formatTaskId(parentId),
    error: boundedError(error),
  }
  const id = (0 - state.ledger.nextTicket) as TaskId
  state.log.write(['add', id, kind.number, 0, null, { isAfterFailure: true, trace }], JSON.stringify(input))
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.unwritten.hold(row)
}
