import type { Received } from './received.ts'
import type { Omissible, StepFunctions } from './step-functions.ts'
import type { ValueEncoding } from './value-encoding.ts'

/** The context of a task: everything that it gets in addition to its input. It includes the `StepFunctions`. */
export interface TaskContext extends Omissible<
  StepFunctions & {
    /** The name of the task's function or handler, without its module. */
    readonly task: string
    /** How often the task has called `restart`. Put it into the idempotency keys of a task that does. */
    readonly restarts: number
    /**
     * Whether an error that the task throws now fails it for good. Call it where you catch the error. After it has returned
     * `true`, that holds even if further steps succeed. In a job and in a plain call, it throws `UsageError`.
     */
    readonly isLastAttempt: () => boolean
  }
> {
  /** The id of the job, of the call, or of the task in its queue. It is the same in every attempt. */
  readonly jobId: string
  /** The task's index among the job's inputs. Otherwise 0. */
  readonly index: number
  /** The name of the task's queue. Absent in a job and in a plain call. */
  readonly queue?: string | undefined
  /** The id of the task in its queue, as `cluster.task` takes it. Absent in a job and in a plain call. */
  readonly taskId?: string | undefined
  /**
   * The number of the attempt, from 1. A task may run more than once, because its worker can die. So its side effects
   * should be idempotent.
   */
  readonly attempt: number
  /** The option `attempts`. A recorded step resets the count, so see `isLastAttempt`. Absent in a job and in a plain call. */
  readonly maxAttempts?: number | undefined
  /** When the task was added, in milliseconds since 1970 by the servers' clock. Absent in a job and in a plain call. */
  readonly addedAtMs?: number | undefined
  /** The option `id` of the task. */
  readonly ownId?: string | undefined
  /** The option `key` of the task. */
  readonly key?: string | undefined
  /** The option `orderKey` of the task. */
  readonly orderKey?: string | undefined
  /** The option `dedupKey` of the task. */
  readonly dedupKey?: string | undefined
  /** The option `debounceKey` of the task. */
  readonly debounceKey?: string | undefined
  /** The node that runs the task. With slots of its own for the queue, a slash and the name of the queue follow. */
  readonly workerId: string
  /**
   * Higher than the token of each earlier attempt at this task. Pass it with every write to an external store, and let the
   * store refuse a lower number than it has seen for this task. Different tasks have no order. A call that is not
   * durable has only the leader's token.
   */
  readonly fencingToken: bigint
  /**
   * The term of the leader that assigned the task. Each new leader has a higher number. Use it for a store that keeps one
   * number for all tasks. A node always sets it.
   */
  readonly leaderToken?: bigint
  /**
   * Aborts when the attempt takes longer than the job's `timeoutMs`, when nobody needs its result any more, and when
   * its node must leave. Pass the signal to everything that the task waits for. If the task still runs one second
   * later, its thread is terminated. A handler cannot be terminated, so its attempt ends without it.
   * `signal.reason.abortCode` names the cause.
   */
  readonly signal: AbortSignal
  /** Reports the task's progress as an event of the job or of the queued task. `value` can be any JSON of up to 8,192 characters. */
  readonly progress: (value: unknown) => void
  /** Logs a message as an event of the job or of the queued task. Formats the arguments like `console.log`. */
  readonly log: (...values: readonly unknown[]) => void
}

/**
 * The context of a handler of `queue.work`. In a job, a `map` and a plain call, `queue`, `taskId`, `maxAttempts` and
 * `addedAtMs` are absent. So give a handler for those the type `TaskContext`.
 */
export interface HandlerContext extends TaskContext {
  readonly task: string
  readonly queue: string
  readonly taskId: string
  readonly maxAttempts: number
  readonly addedAtMs: number
}

/** The longest input and result of a call. It must fit into one message. */
export const MAX_CALL_CHARS = 16 * 1024 * 1024

/** One unit of work: an exported function of a task module. Input and output travel in the job's `encoding`. */
export type TaskFunction<Input = never, Output = unknown> = (
  input: Input,
  context: TaskContext,
) => Output | Promise<Output>

/** The names of a module's exports that are tasks. `Module` is `typeof import('./tasks.js')`. */
export type TaskName<Module> = {
  [Name in keyof Module & string]: Module[Name] extends (input: never, context: HandlerContext) => unknown
    ? Name
    : never
}[keyof Module & string]

/** The input of a task. */
export type TaskInput<Module, Name extends keyof Module> = Module[Name] extends (
  input: infer Input,
  ...rest: never[]
) => unknown
  ? Input
  : never

/** The output of a task, as its submitter gets it. */
export type TaskOutput<
  Module,
  Name extends keyof Module,
  Encoding extends ValueEncoding = 'json',
> = Module[Name] extends (...args: never[]) => infer Output ? Received<Awaited<Output>, Encoding> : never

/** A module of any shape, for submitters that do not have the types. */
// oxlint-disable-next-line typescript/no-explicit-any -- the point is that nothing is known
export type AnyTaskModule = Record<string, (input: any, context: TaskContext) => any>

/** Returns the name of a task without its module. */
export function functionNameOf(task: string): string {
  return task.slice(task.lastIndexOf('#') + 1)
}

/** The name of a task module: its file's name without folder and extension. @internal */
export function taskModuleName(url: URL): string {
  const file = decodeURIComponent(url.pathname.slice(url.pathname.lastIndexOf('/') + 1))
  return file.replace(/\.[cm]?[jt]sx?$/, '')
}

/**
 * Whether a job's task name means this task of a worker. `full` is `module#function`; `asked` may be only `function`.
 *
 * @internal
 */
export function isTaskNamed(full: string, asked: string): boolean {
  return full === asked || (!asked.includes('#') && full.endsWith(`#${asked}`))
}

/**
 * Returns why a short name is refused, if it means different functions on different nodes. `names` has the matching full
 * names of each node. Each node checks its own modules.
 */
export function ambiguityOf(task: string, names: readonly (readonly string[])[]): string | undefined {
  if (names[0]?.some(name => names.every(each => each.includes(name))) !== false) return undefined
  return `'${task}' is ambiguous: write ${[...new Set(names.flat())].sort().join(' or ')}`
}
