import type { TaskQuery } from '@conclave/cluster'
import { definedOf, UsageError } from '@conclave/core'
import type { TaskFilterQuery } from '../contract/task-search.ts'

/** Takes the filter out of a request. */
export function filterOf(query: TaskFilterQuery): TaskQuery {
  const { state, states, task, key, matchOwnIds, since, until, error, errorPattern } = query
  if (state !== undefined && states !== undefined)
    throw new UsageError('a filter takes either state or states')
  return definedOf({ state: state ?? states, task, key, matchOwnIds, since, until, error, errorPattern })
}
