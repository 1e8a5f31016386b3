import type { EntryEnd, JournalEntry } from '../../base/tasks/journal-entry.ts'
import type { MapOptions } from '../../base/tasks/mapped-job.ts'
import type { Ending, TaskEnd } from '../../base/tasks/outcome.ts'
import type { TaskBackoff } from '../../base/tasks/task-options.ts'
import type { Restart, StepRequest, StepRequests, Submission } from '../../base/tasks/step-request.ts'

type Unplaced<Request> = Request extends unknown ? Omit<Request, 'after'> : never

export interface JobCall {
  readonly kind: 'job'
  readonly name: string
  readonly task: string
  readonly options: MapOptions
}

export type ChildCall = Unplaced<Extract<StepRequest, { readonly kind: 'child' }>>

/** A call of `step`, `spawn`, `map`, `sleep` or `waitFor`. */
export type StepCall =
  | {
      readonly kind: 'step'
      readonly name: string
      /** Absent if the attempts of the task repeat the step. */
      readonly attempts?: number | undefined
      readonly backoff?: TaskBackoff | undefined
    }
  | JobCall
  | Unplaced<Exclude<StepRequest, { readonly kind: 'step' | 'job' }>>

export type ReplayEvent =
  | { readonly type: 'called'; readonly call: StepCall }
  /** The task waits for the end of this call. */
  | { readonly type: 'awaited'; readonly name: string }
  /** Only decided races wait for this call. `winner` is the name of a call, or empty. `awaited` may follow. */
  | { readonly type: 'lost'; readonly name: string; readonly winner: string }
  /** The function of a step has returned, thrown or timed out. */
  | {
      readonly type: 'ran'
      readonly name: string
      readonly status: TaskEnd
      readonly value: string
      readonly runMs: number
      /** A further run would be useless. */
      readonly isFinal?: boolean | undefined
    }
  /** A `run` has not begun, because the attempt is from a session that has expired, or is aborted. */
  | { readonly type: 'refused'; readonly name: string }
  /** A `run` that had to wait can be tried again. */
  | { readonly type: 'permitted'; readonly name: string }
  /** The submission of a job has ended. */
  | { readonly type: 'submitted'; readonly name: string; readonly submission: Submission }
  /** The input of this child fits into a request. */
  | { readonly type: 'prepared'; readonly call: ChildCall }
  /** The value of this call can be delivered. */
  | { readonly type: 'loaded'; readonly name: string }
  /** A large value of this call could not be stored or loaded, or the step has thrown `RetryLaterError`. `error` is a `TaskError` as JSON. */
  | { readonly type: 'interrupted'; readonly name: string; readonly error: string }
  /** Durable entries, from the assignment or from the leader. They may repeat, and some may have been lost. */
  | { readonly type: 'recorded'; readonly entries: readonly JournalEntry[] }
  /** The worker has a new link. Requests and entries may have been lost with the old link. */
  | { readonly type: 'relinked' }
  /** The task has returned a large result. `finished` follows when that is stored. */
  | { readonly type: 'returning' }
  /** The task has returned or thrown. `thrownBy` names the call whose error it has thrown, and `causedBy` those whose errors are inside of that. */
  | {
      readonly type: 'finished'
      readonly ending: Ending
      readonly thrownBy?: string | undefined
      readonly causedBy?: readonly string[] | undefined
    }
  /** The task has called `restart`, and its new input fits into a message. */
  | { readonly type: 'restarted'; readonly restart: Omit<Restart, 'read'> }
  /** The attempt cannot go on, and another attempt would fare no better. `error` is a `TaskError` as JSON. */
  | { readonly type: 'broken'; readonly error: string }
  | { readonly type: 'aborted' }
  /** The task has reacted to everything so far: no microtask is left. Send this while `needsTurn`. */
  | { readonly type: 'turned' }

export type ReplayEffect =
  /** Call the function of this step, submit this job, or prepare this child. `ran`, `submitted` or `prepared` follows. */
  | { readonly type: 'run'; readonly name: string; readonly attempt: number }
  /** Fetch the value of a reference. `loaded` follows. */
  | { readonly type: 'load'; readonly name: string; readonly reference: string }
  /** Settle the promise of this call. */
  | { readonly type: 'deliver'; readonly name: string; readonly end: EntryEnd }
  /** For the leader. `recorded` follows. */
  | { readonly type: 'send'; readonly requests: StepRequests }
  /** The last effect. */
  | { readonly type: 'end'; readonly ending: Ending }
