import { parseDay, parseTime, UsageError, type OptionNames } from '@conclave/core'
import { describeInvalid, FLAG } from '../../base/tasks/option-rules.ts'
import { isStartTime } from '../../base/tasks/start-time.ts'
import type { QueuedTaskState } from './views.ts'

/** Chooses tasks of a queue. A task must match each field that is given. */
export interface TaskQuery {
  /** One state or several. Default: all but `succeeded`, `failed` and `cancelled`, the retained outcomes. */
  readonly state?: QueuedTaskState | readonly QueuedTaskState[] | undefined
  /** The name of the task. `charge` also matches `payments#charge`. */
  readonly task?: string | undefined
  /** The `key`, `orderKey` or `debounceKey` of the task, or its own id. */
  readonly key?: string | undefined
  /** With `false`, `key` leaves own ids alone. Default `true`. */
  readonly matchOwnIds?: boolean | undefined
  /**
   * The task has ended at this time or later. For a task that has not ended, its add counts. A string is a
   * time with a zone, or a day such as `2030-01-31`, which stands for its start in UTC.
   */
  readonly since?: Date | number | string | undefined
  /** Like `since`, but the task has ended before this time. */
  readonly until?: Date | number | string | undefined
  /** Text in the name, message or code of any attempt's error, or of its causes. Case does not matter. */
  readonly error?: string | undefined
  /** The `errorPattern` of a `FailureGroup`. It matches the last error, and `task` must be a full name. */
  readonly errorPattern?: string | undefined
}

/** A `TaskQuery` with at most one state, and without times as strings. */
export interface TaskFilter extends TaskQuery {
  readonly state?: QueuedTaskState | undefined
  readonly since?: Date | number | undefined
  readonly until?: Date | number | undefined
}

/** A `TaskQuery` as the leader gets it. Its times are by the servers' clock. */
export interface Filter extends TaskQuery {
  /** Narrows a search of all queues. */
  readonly queues?: readonly string[] | undefined
  readonly since?: number | undefined
  readonly until?: number | undefined
}

export const FILTER_OPTIONS: OptionNames<TaskQuery> = {
  state: true,
  task: true,
  key: true,
  matchOwnIds: true,
  since: true,
  until: true,
  error: true,
  errorPattern: true,
}

export const LIVE_STATES = ['waiting', 'delayed', 'running', 'parked', 'dead'] as const
export const ENDED_STATES = ['succeeded', 'failed', 'cancelled'] as const
const MAX_TEXT_CHARS = 1_024

export function isEndedState(state: unknown): state is 'succeeded' | 'failed' | 'cancelled' {
  return ENDED_STATES.some(each => each === state)
}

export function statesOf({ state = LIVE_STATES }: Pick<Filter, 'state'>): readonly QueuedTaskState[] {
  return typeof state === 'string' ? [state] : state
}

/** One request searches either tasks or outcomes. Returns a filter for each that is wanted, tasks first. */
export function splitFilter(filter: Filter): Filter[] {
  const states = statesOf(filter)
  const parts = [states.filter(state => !isEndedState(state)), states.filter(isEndedState)]
  return parts.every(({ length }) => length > 0) ? parts.map(state => ({ ...filter, state })) : [filter]
}

/** Call this with a part of `splitFilter`. */
export function isAboutOutcomes(filter: Filter): boolean {
  return isEndedState(statesOf(filter)[0])
}

/** Whether the filter asks for more than a state. */
export function isNarrow({ task, key, since, until, error, errorPattern }: Filter): boolean {
  return (task ?? key ?? since ?? until ?? error ?? errorPattern) !== undefined
}

/** Takes the filter out of the options of a call. Throws `UsageError`. */
export function encodeFilter(query: TaskQuery): Filter {
  const { state, task, key, matchOwnIds, since, until, error, errorPattern } = query
  const states = [...LIVE_STATES, ...ENDED_STATES]
  const given = state === undefined ? LIVE_STATES : [state].flat()
  if (given.length === 0) throw new UsageError('state is an empty list; it must name at least one state')
  for (const each of given)
    if (!states.includes(each))
      throw new UsageError(`state is ${each}; it must be one of ${states.join(', ')}`)
  if (matchOwnIds !== undefined && !FLAG.isValid(matchOwnIds))
    throw new UsageError(describeInvalid('matchOwnIds', matchOwnIds, FLAG))
  if (matchOwnIds === false && key === undefined) throw new UsageError('matchOwnIds needs a key')
  const texts = { task, key, error, errorPattern }
  for (const [name, text] of Object.entries(texts))
    if (text !== undefined && (typeof text !== 'string' || text === '' || text.length > MAX_TEXT_CHARS))
      throw new UsageError(`${name} must be a string of 1 to ${MAX_TEXT_CHARS} characters`)
  return { state, ...texts, matchOwnIds, since: timeOf('since', since), until: timeOf('until', until) }
}

function timeOf(name: string, time: TaskQuery['since']): number | undefined {
  if (time === undefined) return undefined
  if (isStartTime(time)) return Number(time)
  const atMs = typeof time === 'string' ? (parseDay(time, 'utc') ?? parseTime(time, 'invalid')) : undefined
  if (atMs !== undefined) return atMs
  throw new UsageError(
    `${name} is ${String(time)}; it must be a Date, or milliseconds since 1970, a day such as 2030-01-31, or a time with a zone`,
  )
}
