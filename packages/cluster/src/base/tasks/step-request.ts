import { MAX_JOURNAL_ENTRIES } from './journal-entry.ts'
import type { TaskEnd } from './outcome.ts'
import type { TaskBackoff } from './task-options.ts'

/** The options that tasks of one name often set one by one. */
export interface RunOptions {
  readonly attempts: number
  readonly priority?: number | undefined
  readonly timeoutMs?: number | undefined
  readonly backoff?: TaskBackoff | undefined
}

/** How a task runs. Tasks of one kind wait in one line. */
export interface TaskKind extends RunOptions {
  readonly queue: string
  readonly task: string
  readonly needs?: readonly string[] | undefined
  /** Each task of this kind has its own `RunOptions`. Only a leader makes such a kind, in format version 2. */
  readonly isMixed?: true | undefined
}

/** When a task may start. */
export interface TaskPlacing {
  readonly delayMs?: number | undefined
  readonly atMs?: number | undefined
  readonly orderKey?: string | undefined
  readonly key?: string | undefined
  readonly dedupKey?: string | undefined
  readonly dedupMs?: number | undefined
  readonly debounceKey?: string | undefined
  /** It is no part of the kind, because the ids of stored kinds must not change. */
  readonly maxLosses?: number | undefined
  readonly retentionMs?: number | undefined
  readonly deadLetterMs?: number | undefined
  readonly expiresInMs?: number | undefined
  readonly expiresAtMs?: number | undefined
  /** How long the caller of a durable call waits. The task does not expire then. */
  readonly callTimeoutMs?: number | undefined
  /** The option `id`. */
  readonly ownId?: string | undefined
  /** The W3C `traceparent` of the add. */
  readonly trace?: string | undefined
  /** The owner of a large input. The leader can then tell that it is needed, without reading any input. */
  readonly inputOwner?: string | undefined
}

export function hasDeadline(placing: TaskPlacing | undefined): boolean {
  return (placing?.expiresInMs ?? placing?.expiresAtMs) !== undefined
}

/** An entry that an attempt asks the leader to put into its task's journal. A repeated request does no harm. */
export type StepRequest = {
  readonly name: string
  /** See `JournalEntry.after`. */
  readonly after: number
} &
  /** `runMs` is a whole number. */
  (
    | {
        readonly kind: 'step'
        readonly status: TaskEnd
        readonly value: string
        readonly runMs: number
        /** See `JournalEntry.attempts`. */
        readonly attempts?: number | undefined
        /** Set if the step has failed, and runs again. */
        readonly retry?: { readonly backoff: TaskBackoff | undefined } | undefined
      }
    | {
        readonly kind: 'child'
        readonly child: TaskKind
        readonly placing?: TaskPlacing
        readonly input: string
      }
    | { readonly kind: 'sleep'; readonly forMs: number }
    | {
        readonly kind: 'event'
        readonly event: string
        readonly timeoutMs: number
        /** The waits for this event that have lost a race. This wait takes the first event that one of them has got. */
        readonly losers?: readonly string[] | undefined
        /** An earlier wait for this event may have lost a race, so this wait gets the next event. */
        readonly isAhead?: true | undefined
      }
    | ({
        readonly kind: 'job'
        readonly task: string
        readonly allowFailures?: boolean | undefined
      } & Submission)
  )

/** The id of a job that is durable, or the `TaskError` as JSON that has ended its submission. */
export type Submission = { readonly jobId: string } | { readonly error: string }

/** See `JournalEntry.subject`. */
export function subjectOf(request: {
  readonly kind: StepRequest['kind']
  readonly child?: TaskKind
  readonly event?: string
  readonly task?: string
}): string | undefined {
  return request.child?.task ?? request.event ?? request.task
}

/** Asks the leader to start a task afresh. */
export interface Restart {
  /** The encoded value, or its reference. */
  readonly input: string
  readonly delayMs: number
  /** The waits whose ends the task has got. The events of all other waits stay for the next round. */
  readonly read: readonly string[]
}

/** What an attempt sends while it runs, and as its result when it parks. */
export interface StepRequests {
  /** How many ends of the journal the attempt has received. */
  readonly seen: number
  readonly requests: readonly StepRequest[]
  /** When the attempt parks: the steps that it believes to be in their backoff. */
  readonly backoffs?: readonly string[] | undefined
  /** When the attempt parks: the open children and jobs whose function is in another file by now. */
  readonly renamed?: readonly (readonly [name: string, task: string])[] | undefined
  /** In the place of parking. */
  readonly restart?: Restart | undefined
}

/** A restart takes the form of parking, and the leader ignores its `seen`. */
export function encodeRestart(restart: Restart): string {
  return JSON.stringify({ seen: MAX_JOURNAL_ENTRIES, requests: [], restart } satisfies StepRequests)
}
