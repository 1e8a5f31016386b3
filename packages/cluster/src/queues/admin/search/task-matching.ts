import type { TaskError } from '../../../base/tasks/task-error.ts'
import { plainNameOf } from '../../../base/tasks/task-names.ts'
import type { Row } from '../../ledger/structures/columns.ts'
import type { Outcome } from '../../ledger/outcomes/outcome.ts'
import type { BulkAction } from '../../model/control.ts'
import { errorPatternOf } from '../../model/error-pattern.ts'
import { canFail } from '../../model/notes.ts'
import type { Search } from '../../model/questions.ts'
import { isNarrow, statesOf, type Filter } from '../../model/task-filter.ts'
import type { TaskView } from '../../model/messages.ts'
import { stateOf, subjectOf, type SearchState, type Subject } from './task-views.ts'

/** Chooses tasks. With an action, it chooses only the states that the action applies to. */
export interface Query extends Pick<Search, 'queue' | 'filter'> {
  readonly action?: BulkAction | undefined
}

/** Returns the test of a task. A free row and an expired outcome never match. */
export function matcherOf(state: SearchState, query: Query): (task: Row | Outcome) => boolean {
  const needsSubject = isNarrow(query.filter)
  return task => {
    const name = typeof task === 'number' ? state.tasks.kinds[task]?.kind : task.name
    if (name === undefined || !hasName(query, name) || !hasState(query, stateOf(state, task))) return false
    return !needsSubject || matches(query.filter, subjectOf(state, task))
  }
}

export function hasState({ filter, action }: Query, state: TaskView['state'] | undefined): boolean {
  if (state === undefined) return false
  // No list shows a replaced task, but it has keys and an own id.
  if (state === 'moved') return action === 'remove' && filter.state === undefined
  if (filter.state !== undefined && !statesOf(filter).includes(state)) return false
  if (action === undefined || action === 'remove') return true
  return (state === 'dead') === (action === 'retry' || action === 'discard')
}

/** Checks the period, the key and the errors of a filter. */
export function matches(filter: Filter, subject: Subject): boolean {
  const { key, error, errorPattern } = filter
  if (!overlaps(filter, subject.atMs, subject.atMs)) return false
  const ownId = filter.matchOwnIds === false ? undefined : subject.ownId
  if (key !== undefined && ![subject.key, subject.orderKey, subject.debounceKey, ownId].includes(key))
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

/** With an `errorPattern`, only the full name matches. A short name could match another group of failures. */
export function hasName({ queue, filter }: Query, name: Outcome['name']): boolean {
  const { task = name.task, errorPattern } = filter
  if ((queue ?? name.queue) !== name.queue || filter.queues?.includes(name.queue) === false) return false
  return task === name.task || (errorPattern === undefined && task === plainNameOf(name.task))
}

/** Whether the period of the filter overlaps this period. */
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
