import type { QueuedTaskDetails } from '@conclave/gateway'
import type { Parameters } from '../frame/address.ts'
import { dateAndTime } from '../frame/format.ts'

export type TaskState = QueuedTaskDetails['state']

export const STATE_NAMES: Readonly<Record<TaskState, string>> = {
  dead: 'Dead',
  waiting: 'Waiting',
  running: 'Running',
  delayed: 'Delayed',
  parked: 'Parked',
  succeeded: 'Succeeded',
  failed: 'Failed',
  cancelled: 'Cancelled',
}

const CONDITIONS = {
  task: 'Task',
  key: 'Key',
  matchOwnIds: 'Own ids',
  error: 'Error contains',
  errorPattern: 'Error',
  since: 'Since',
  until: 'Before',
} as const
export type Condition = keyof typeof CONDITIONS

/** Selects tasks of a queue. The address of the page and the API use the same names. */
export type TaskFilter = { readonly state: TaskState } & { readonly [Name in Condition]?: string | undefined }

/** Users can edit the address, so it may name an unknown state. */
export function filterOf(parameters: Parameters, defaultState: TaskState): TaskFilter {
  const { state = '' } = parameters
  return {
    state: Object.hasOwn(STATE_NAMES, state) ? (state as TaskState) : defaultState,
    ...Object.fromEntries(Object.keys(CONDITIONS).map(name => [name, parameters[name] || undefined])),
  }
}

export function nameOf(condition: Condition): string {
  return CONDITIONS[condition]
}

/** The conditions of a filter besides its state, by their names for people. */
export function describeFilter(filter: TaskFilter): Readonly<Record<string, string>> {
  const entries = (Object.keys(CONDITIONS) as Condition[]).flatMap((condition): [string, string][] => {
    const value = filter[condition]
    if (value === undefined) return []
    if (condition === 'matchOwnIds')
      return filter.key === undefined
        ? []
        : [[CONDITIONS[condition], value === 'false' ? 'do not match' : 'match too']]
    const isTime = (condition === 'since' || condition === 'until') && !Number.isNaN(Date.parse(value))
    return [[CONDITIONS[condition], isTime ? dateAndTime(Date.parse(value)) : value]]
  })
  return Object.fromEntries(entries)
}
