import type { TaskMiddleware } from './middleware.ts'
import type { AnyTaskModule, HandlerContext, TaskInput, TaskName } from './task.ts'

type ResultOf<Task> = Task extends (...parameters: never[]) => infer Result ? Awaited<Result> : never

/** The handlers of a queue, by the names of their tasks. A worker need not have a handler for each task. */
export type Handlers<Tasks = AnyTaskModule> = {
  readonly [Name in TaskName<Tasks>]?: (
    input: TaskInput<Tasks, Name>,
    context: HandlerContext,
  ) => ResultOf<Tasks[Name]> | PromiseLike<ResultOf<Tasks[Name]>>
}

/** One handler for all tasks of a queue. `context.task` has the name. */
export type Handler<Tasks = AnyTaskModule> = (
  input: TaskInput<Tasks, TaskName<Tasks>>,
  context: HandlerContext,
) => unknown

/**
 * The options of `queue.work`. All workers of one connection share a node, which the first of them starts. So `lead`, `host`,
 * `advertisedHost`, `port`, `healthPort`, `healthHost` and `valuesFolder` hold for the whole connection.
 * Later workers may repeat them or leave them out.
 */
export interface WorkOptions {
  /** How many handlers of this worker run at a time, or how many full batches. Plain calls have as many slots of their own, and at least 4. Default 1. */
  readonly concurrency?: number | undefined
  /** Runs around each handler. The first one is the outermost. Default none. */
  readonly middleware?: TaskMiddleware<HandlerContext> | readonly TaskMiddleware<HandlerContext>[] | undefined
  /** Tasks with `needs` run only on workers with all of these labels. Default none. */
  readonly labels?: readonly string[] | undefined
  /** Names the code of the handlers in the history of each task, such as a commit. Up to 64 letters, digits and `._+-`. Default none. */
  readonly codeVersion?: string | undefined
  /**
   * If the event loop stays blocked for this many milliseconds, the worker loses its running tasks as if it had died. From
   * 1,000 to `Infinity`. Default 60,000.
   */
  readonly maxBlockedMs?: number | undefined
  /** With `false`, this process never leads and opens no port. Another process must then lead. Default `true`. */
  readonly lead?: boolean | undefined
  /** See `JoinOptions.host`. */
  readonly host?: string | undefined
  /** See `JoinOptions.advertisedHost`. */
  readonly advertisedHost?: string | undefined
  /** Default 0: any free port. */
  readonly port?: number | undefined
  /** See `JoinOptions.healthPort`. `/livez` fails when the event loop has been blocked for `maxBlockedMs`. */
  readonly healthPort?: number | undefined
  /** See `JoinOptions.healthHost`. */
  readonly healthHost?: string | undefined
  /** See `JoinOptions.valuesFolder`. */
  readonly valuesFolder?: string | undefined
}

/** An attempt of a worker. The context has the task's name and id. */
export interface AttemptEvent {
  readonly input: unknown
  readonly context: HandlerContext
}

/**
 * The events of a `QueueWorker`. After `started`, an attempt has one of `succeeded`, `failed` and `interrupted`. They come
 * before the leader has recorded the end, so a task can run again if this process dies.
 */
export interface QueueWorkerEvents {
  started: AttemptEvent
  succeeded: AttemptEvent & { readonly result: unknown; readonly runMs: number }
  /** `isFinal`: no further attempt follows. */
  failed: AttemptEvent & { readonly error: Error; readonly isFinal: boolean; readonly runMs: number }
  /**
   * `parked`: the task waits for a time, an event or a child. `postponed`: it has thrown `RetryLaterError`. `aborted`: its signal
   * was aborted, but not by a timeout.
   */
  interrupted: AttemptEvent & { readonly reason: 'parked' | 'postponed' | 'aborted' }
  /** The worker gets no tasks, because it has no leader. Without a listener and a `logger`, this is a warning of the process. */
  warning: { readonly message: string }
  /**
   * The worker has ended by itself, for example because its cluster was removed. Without a listener, this is an uncaught exception.
   * With the code `LISTENER_FAILED`, a listener of another event has thrown `cause`, and the worker goes on.
   */
  error: Error
}

export interface CloseWorkerOptions {
  /** How long the running handlers may go on, in milliseconds. */
  readonly timeoutMs?: number | undefined
}

/** Runs the tasks of one queue in this process, and the jobs and calls that name its handlers. */
export interface QueueWorker {
  /** The id of the node, a slash, and the name of the queue. Tasks find it as `workerId`. */
  readonly id: string
  readonly queue: string
  /** How many handlers run at a time. A lower number lets the running handlers finish. Throws `UsageError`. */
  concurrency: number
  readonly isPaused: boolean
  /** Once this resolves, this worker begins no attempt. Running attempts go on, and so do other workers. */
  pause(): Promise<void>
  resume(): Promise<void>
  /** Calls the listener at each event of that name. Returns a function that removes the listener. */
  on<Name extends keyof QueueWorkerEvents>(
    name: Name,
    listener: (event: QueueWorkerEvents[Name]) => void,
  ): () => void
  /**
   * Takes no more tasks, and resolves when the running ones have finished and are recorded. After `timeoutMs`, their signals
   * abort, and they return to the queue without losing an attempt. A task with `attempts: 1` fails with `WorkerLostError`
   * instead, unless `maxLosses` allows the loss. Default: no limit. `true` means `{ timeoutMs: 0 }`.
   * Inside a handler, it waits only for the other handlers.
   */
  close(options?: CloseWorkerOptions | boolean): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** Starts a worker. It checks its arguments itself. */
export type StartWorker = (queue: string, handlers: unknown, options: WorkOptions) => Promise<QueueWorker>
