import type { AttemptLog } from './task-event.ts'

/** The final outcome of a task. */
export type TaskEnd = 'succeeded' | 'failed'

/**
 * How an attempt ended. `returned`: the worker gives the task back without a result, and the attempt does not count.
 * `unrecoverable`: the attempt has failed, and further attempts would be useless. `parked`: a task of a queue only waits
 * for its journal, and its JSON is a `StepRequests`.
 */
export type AttemptEnd = TaskEnd | 'returned' | 'unrecoverable' | 'parked'

/** How an attempt ended. `json` is its value, or its `TaskError`. */
export interface Ending {
  readonly end: AttemptEnd
  readonly json: string
}

/** The result of an attempt, as a worker reports it to the leader. */
export interface AttemptResult extends Ending {
  readonly index: number
  readonly attempt: number
  readonly runMs: number
  /** See `isLogWanted`. */
  readonly log?: AttemptLog | undefined
}

export const RETURNED: Ending = { end: 'returned', json: 'null' }

/** Whether the worker has aborted a running attempt, and returns its task. The JSON is the reason, as a `TaskError`. */
export function isInterrupted({ end, json }: Ending): boolean {
  return end === 'returned' && json !== RETURNED.json
}

export function hasFailed(end: AttemptEnd): boolean {
  return end === 'failed' || end === 'unrecoverable'
}
