import { DEFAULT_ATTEMPTS } from '../../../base/tasks/retry-rules.ts'
import { formatTaskId, type TaskId } from '../../../base/tasks/task-id.ts'
import { decodeValue, encodeValue, encodingOf } from '../../../base/tasks/value-encoding.ts'
import { isReference } from '../../../storage/values/value-reference.ts'
import type { KindEntry } from '../../ledger/catalogue/catalogue.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { TaskFields } from '../../ledger/tasks/task-table.ts'
import type { FailedTask } from '../../model/views.ts'
import type { AdmissionState } from '../../state/queue-state.ts'
import { boundedError } from './attempt-notes.ts'
import { internKind } from './kinds.ts'

/** A failure task ignores its queue's size limits, so its copy of the input must be small. */
const MAX_COPIED_INPUT_BYTES = 16 * 1024

interface FailingTask extends TaskFields {
  /** Encoded. */
  readonly input: string | undefined
}

/** Reads what `addFailureTask` needs, before the task's end frees its row. */
export function failingTaskOf({ tasks }: AdmissionState, row: Row): FailingTask {
  const fields = tasks.fieldsOf(row)
  const input = fields.kind.queue.settings.failureTask === undefined ? '' : tasks.inputOf(row)
  const isSmall = input !== '' && !isReference(input) && Buffer.byteLength(input) <= MAX_COPIED_INPUT_BYTES
  return { ...fields, input: isSmall ? input : undefined }
}

/**
 * Adds the `failureTask` of the queue, if it has one. Call this in the group of the record that fails the task for good. `error`
 * is JSON. Nobody could repeat the add, so it ignores all limits.
 */
export function addFailureTask(state: AdmissionState, failed: FailingTask, error: string): void {
  const { name, settings } = failed.kind.queue
  const { ownId, parentId, isAfterFailure, trace } = failed.details ?? {}
  if (settings.failureTask === undefined || isAfterFailure) return
  const { task, queue = name } = settings.failureTask
  const kind = internKind(state, { queue, task, attempts: DEFAULT_ATTEMPTS }, true) as KindEntry
  const report: FailedTask = {
    id: formatTaskId(failed.id),
    ownId,
    queue: name,
    task: failed.kind.kind.task,
    parentId: parentId === undefined ? undefined : formatTaskId(parentId),
    error: boundedError(error),
  }
  const id = (0 - state.ledger.nextTicket) as TaskId
  const details = { isAfterFailure: true, trace } as const
  state.log.write(['add', id, kind.number, 0, null, details], withInput(report, failed.input))
  const row = state.tasks.rowOf(id)
  state.ready.enter(row)
  state.unwritten.hold(row)
}

/** The report takes the input's encoding. */
function withInput(report: FailedTask, input: string | undefined): string {
  const json = JSON.stringify(report)
  if (input === undefined) return json
  try {
    return encodeValue({ ...JSON.parse(json), input: decodeValue(input) }, 'input', encodingOf(input))
  } catch {
    // An unreadable input may be the very reason for the failure.
    return json
  }
}
