import type { TaskError } from '../../../tasks/task-error.ts'
import type { TaskId } from '../../../tasks/task-id.ts'
import { functionNameOf } from '../../../tasks/task.ts'
import type { Outcome } from '../../ledger/outcome.ts'
import { errorPatternOf } from '../../model/error-pattern.ts'
import { canFail, type Note } from '../../model/notes.ts'
import type { Filter } from '../../model/task-filter.ts'
import type { TaskView } from '../../model/messages.ts'

/** What filters and surveys see of a task, whether it has ended or not. Times are by the servers' clock. */
export interface Subject {
  readonly id: TaskId
  /** Absent for an outcome. */
  readonly place?: number
  readonly task: string
  readonly state: TaskView['state']
  /** Its end, or else its add. */
  readonly atMs: number
  /** Its end, or else the end of its last attempt. */
  readonly failedAtMs: number
  readonly key: string | undefined
  readonly orderKey: string | undefined
  readonly ownId: string | undefined
  /** The last error, as JSON. */
  readonly error: string | undefined
  readonly notes: readonly Note[] | undefined
}

export function subjectOfOutcome(outcome: Outcome, leadMs: number): Subject {
  const { id, name, status, value, endedAtMs, flow } = outcome
  return {
    id,
    task: name.task,
    state: status,
    atMs: endedAtMs - leadMs,
    failedAtMs: endedAtMs - leadMs,
    key: flow?.key,
    orderKey: flow?.orderKey,
    ownId: flow?.ownId,
    error: status === 'failed' ? value : undefined,
    notes: flow?.history,
  }
}

/** Checks all of a filter except its state. */
export function matches(filter: Filter, subject: Subject): boolean {
  const { key, error, errorPattern } = filter
  if (!hasTask(filter, subject.task) || !overlaps(filter, subject.atMs, subject.atMs)) return false
  if (key !== undefined && key !== subject.key && key !== subject.orderKey && key !== subject.ownId)
    return false
  if ((error ?? errorPattern) === undefined) return true
  const last = subject.error === undefined ? undefined : (JSON.parse(subject.error) as TaskError)
  if (errorPattern !== undefined && errorPattern !== (last && errorPatternOf(last))) return false
  if (error === undefined) return true
  const text = error.toLowerCase()
  return (
    mentions(last, text) || (subject.notes ?? []).some(note => canFail(note) && mentions(note.error, text))
  )
}

/** The filter of a group of failures must not choose the tasks of another group. */
export function hasTask({ task, errorPattern }: Filter, name: string): boolean {
  return task === undefined || task === name || (errorPattern === undefined && task === functionNameOf(name))
}

/** Whether the filter takes any time of this period. */
export function overlaps(
  { since = -Infinity, until = Infinity }: Filter,
  firstMs: number,
  lastMs: number,
): boolean {
  return lastMs >= since && firstMs < until
}

function mentions(error: TaskError | null | undefined, text: string): boolean {
  if (!error) return false
  const { name, message, code = '', cause, errors = [] } = error
  if (`${name}: ${message}\n${code}`.toLowerCase().includes(text)) return true
  return mentions(cause, text) || errors.some(part => mentions(part, text))
}
