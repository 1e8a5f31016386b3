import { UsageError, type OptionNames } from '@conclave/core'
import { isStartTime } from '../../tasks/start-time.ts'
import type { QueuedTaskState } from './views.ts'

/** Chooses tasks of a queue. A task must match each field that is given. */
export interface TaskFilter {
  /** Default: all states but `succeeded`, `failed` and `cancelled`, which select the retained outcomes. */
  readonly state?: QueuedTaskState | undefined
  /** The name of the task. `charge` also matches `payments#charge`. */
  readonly task?: string | undefined
  /** The `key` or the `orderKey` of the task, or its own id. */
  readonly key?: string | undefined
  /** The task has ended at this time or later. For a task that has not ended, its add counts. */
  readonly since?: Date | number | undefined
  /** The task has ended before this time. For a task that has not ended, its add counts. */
  readonly until?: Date | number | undefined
  /** Text in the name, message or code of any attempt's error, or of its causes. Case does not matter. */
  readonly error?: string | undefined
  /** The `errorPattern` of a `FailureGroup`. It matches the last error, and `task` must be a full name. */
  readonly errorPattern?: string | undefined
}

/** A `TaskFilter` as the leader gets it. Its times are by the servers' clock. */
export interface Filter extends TaskFilter {
  readonly since?: number | undefined
  readonly until?: number | undefined
}

export const FILTER_OPTIONS: OptionNames<TaskFilter> = {
  state: true,
  task: true,
  key: true,
  since: true,
  until: true,
  error: true,
  errorPattern: true,
}

export const LIVE_STATES = ['waiting', 'delayed', 'running', 'parked', 'dead'] as const
const ENDED_STATES: readonly unknown[] = ['succeeded', 'failed', 'cancelled']
const MAX_TEXT_CHARS = 1_024

export function isEndedState(state: unknown): state is 'succeeded' | 'failed' | 'cancelled' {
  return ENDED_STATES.includes(state)
}

/** Whether the filter asks for more than a state. */
export function isNarrow({ task, key, since, until, error, errorPattern }: Filter): boolean {
  return (task ?? key ?? since ?? until ?? error ?? errorPattern) !== undefined
}

/** Takes the filter out of the options of a call. Throws `UsageError`. */
export function encodeFilter({ state, task, key, since, until, error, errorPattern }: TaskFilter): Filter {
  const states = [...LIVE_STATES, ...ENDED_STATES]
  if (state !== undefined && !states.includes(state))
    throw new UsageError(`state is ${state}; it must be one of ${states.join(', ')}`)
  const texts = { task, key, error, errorPattern }
  for (const [name, text] of Object.entries(texts))
    if (text !== undefined && (typeof text !== 'string' || text === '' || text.length > MAX_TEXT_CHARS))
      throw new UsageError(`${name} must be a string of 1 to ${MAX_TEXT_CHARS} characters`)
  return { state, ...texts, since: timeOf('since', since), until: timeOf('until', until) }
}

function timeOf(name: string, time: Date | number | undefined): number | undefined {
  if (time === undefined) return undefined
  if (isStartTime(time)) return Number(time)
  throw new UsageError(`${name} is ${String(time)}; it must be a Date, or milliseconds since 1970`)
}
