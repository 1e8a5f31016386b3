import type { JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { TaskError } from '../../base/tasks/task-error.ts'
import { formatTaskId } from '../../base/tasks/task-id.ts'
import { decodeValue } from '../../base/tasks/value-encoding.ts'
import { decodeReference, isReference } from '../../storage/values/value-reference.ts'
import type { TaskView } from '../model/messages.ts'
import type { QueuedTaskInfo, QueuedTaskState, StepInfo } from '../model/views.ts'
import { failedAttemptsOf, historyOf } from './task-history.ts'

/** Decodes what the leader says about a task that has not moved. */
export function infoOf(view: TaskView): QueuedTaskInfo {
  const steps = (view.journal ?? []).map(entry => {
    const failedAttempts = failedAttemptsOf(view.history ?? [], entry.name)
    return { ...stepInfoOf(entry), ...(failedAttempts.length > 0 && { failedAttempts }) }
  })
  return { ...listedInfoOf(view), steps, history: historyOf(view) }
}

/** Like `infoOf`, without steps and history. */
export function listedInfoOf({
  id,
  state,
  parentId,
  input,
  result,
  error,
  journal: _journal,
  ...rest
}: TaskView): QueuedTaskInfo {
  return {
    id: formatTaskId(id),
    ...rest,
    state: state as QueuedTaskState,
    ...(parentId !== undefined && { parentId: formatTaskId(parentId) }),
    ...(input !== undefined &&
      (isReference(input) ? { inputBytes: decodeReference(input).bytes } : { input: decodeValue(input) })),
    ...(result !== undefined && resultOf(result)),
    ...(error !== undefined && { error: JSON.parse(error) as TaskError }),
    steps: [],
    history: [],
  }
}

export function resultOf(line: string): { result: unknown } | { resultBytes: number } {
  return isReference(line) ? { resultBytes: decodeReference(line).bytes } : { result: decodeValue(line) }
}

function stepInfoOf(entry: JournalEntry): StepInfo {
  const { name, kind, subject, childId, jobId, startedAtMs, dueAtMs, attempts, end } = entry
  const error = end?.status === 'failed' ? end.value : entry.error
  return {
    name,
    kind,
    ...(subject !== undefined && { subject }),
    startedAtMs,
    ...(dueAtMs !== undefined && { dueAtMs }),
    ...(jobId !== undefined && { jobId }),
    ...(attempts !== undefined && { attempts }),
    state: end?.status ?? 'pending',
    ...(childId !== undefined && { childId: formatTaskId(childId) }),
    ...(end !== undefined && { endedAtMs: end.atMs }),
    ...(end?.status === 'succeeded' &&
      (isReference(end.value)
        ? { valueBytes: decodeReference(end.value).bytes }
        : { value: decodeValue(end.value) })),
    ...(error !== undefined && { error: JSON.parse(error) as TaskError }),
  }
}
