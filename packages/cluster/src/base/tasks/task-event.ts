/** The task that an event is about. */
export interface TaskPlace {
  readonly index: number
  readonly attempt: number
  /** The node that runs the task. */
  readonly workerId: string
  /** By the clock of that node, in milliseconds since the epoch. */
  readonly atMs: number
}

/**
 * An event of a running task. `log` and `progress` come from the task's context. `stdout` and `stderr` are its output.
 * `dropped`: a node had more events than it keeps or sends.
 */
export type TaskEvent =
  | ({ readonly type: 'log' | 'stdout' | 'stderr'; readonly text: string } & TaskPlace)
  | ({ readonly type: 'progress'; readonly value: unknown } & TaskPlace)
  | { readonly type: 'dropped'; readonly count: number; readonly workerId: string }

export type LogLine = readonly [type: 'log' | 'stdout' | 'stderr', atMs: number, text: string]

/** What an attempt at a queued task has told and printed. It is plain data. Its times are by the worker's clock. */
export interface AttemptLog {
  readonly lines: readonly LogLine[]
  /** How many further lines the attempt had. */
  readonly dropped?: number | undefined
  readonly progress?: readonly [atMs: number, value: unknown] | undefined
}

/** The limit for the text of an event, or for its value as JSON. */
export const MAX_EVENT_CHARS = 8_192

/** What a node's journal has in the place of a job id for a task of a queue. No job id contains a slash. */
export function queuedEventsId(taskId: string): string {
  return `task/${taskId}`
}

export function isQueuedEventsId(id: string): boolean {
  return id.includes('/')
}

/** Asks a node for the events of a job. A new question replaces a pending question. */
export interface EventsQuestion {
  readonly jobId: string
  /** The `journal` and `next` of the last answer. A new process has another journal, and starts at 0. */
  readonly journal: string
  readonly after: number
  /** Whether to wait until there is an event. */
  readonly wait: boolean
}

export interface EventsAnswer {
  /** Echoes the question's `after`, so that the reader can recognize a stale answer. */
  readonly after: number
  readonly journal: string
  readonly next: number
  /** Empty only if the question does not wait. */
  readonly events: readonly TaskEvent[]
}
