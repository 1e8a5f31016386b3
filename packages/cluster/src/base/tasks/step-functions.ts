import type { MapInputs, MapOptions, MappedJob } from './mapped-job.ts'
import type { QueuedTaskOptions } from './queue-options.ts'
import type { Received } from './received.ts'
import type { TaskBackoff } from './task-options.ts'
import type { ValueEncoding } from './value-encoding.ts'

/** The options of `step`. */
export interface StepOptions {
  /** How the value is recorded. See `JobOptions.encoding`. Default `json`. */
  readonly encoding?: ValueEncoding | undefined
  /** How long one run may take, in milliseconds. Then its `signal` aborts, and it fails with `StepTimeoutError`. Default: no limit. */
  readonly timeoutMs?: number | undefined
  /**
   * How often the step runs before the task gets its error. The attempts of the task then do not repeat the step. Default: 3 with a
   * `backoff`. Without both options, the task gets the first error.
   */
  readonly attempts?: number | undefined
  /** How long the step waits after a failed run. The task parks meanwhile. Default: not at all. */
  readonly backoff?: TaskBackoff | undefined
}

/** What the function of a step gets if the step has `timeoutMs`, `attempts` or `backoff`. */
export interface StepContext {
  /** The number of this run, from 1. */
  readonly attempt: number
  /** Aborts after the step's `timeoutMs`, and when the attempt at the task is aborted or ends. */
  readonly signal: AbortSignal
}

type StepLimits =
  { readonly timeoutMs: number } | { readonly attempts: number } | { readonly backoff: TaskBackoff }

/** The first part lets a test's own `step` call the function without an argument. */
type StepFunction<Value, Options> = ((...none: never[]) => Value) &
  (Options extends StepLimits ? (context: StepContext) => unknown : () => unknown)

/** The options of `spawn`. A child takes no options from its parent. */
export interface SpawnOptions extends Omit<QueuedTaskOptions, 'dedupKey' | 'dedupMs' | 'debounceKey'> {
  /** The queue of the child. Default: the queue of its parent. */
  readonly queue?: string | undefined
}

/** The options of `waitFor`. */
export interface WaitForOptions {
  /** After this many milliseconds, the wait fails with `EventTimeoutError`. Default: 30 days. */
  readonly timeoutMs?: number | undefined
  /** The name of the event, for a task that waits for it several times. Default: the name of the wait. */
  readonly event?: string | undefined
}

/** The options of `restart`. */
export interface RestartOptions {
  /** How long the task waits before it begins again, in milliseconds. Default 0. */
  readonly delayMs?: number | undefined
  /** How the input and the result travel. Default: like the present input, or `json` if that has more than 256 KiB. */
  readonly encoding?: ValueEncoding | undefined
}

type AnyFunction = (input: never, context: never) => unknown
// oxlint-disable-next-line typescript/no-explicit-any -- a name says nothing about types
type FunctionOf<Task> = Task extends AnyFunction ? Task : (input: any) => any

/**
 * The functions with which a task of a queue records its progress. The task runs again from the top after each wait and each
 * failure, and they then return what its journal has. Each call needs a name that is unique in the task. Outside of a queue,
 * and inside of a step, they throw `UsageError`.
 */
export interface StepFunctions {
  /**
   * Calls `run`, and resolves to its value when that is durable. A recorded step never runs again. If `run` throws, and the task
   * fails with that, the next attempt calls `run` again. With `timeoutMs`, `attempts` or `backoff`, `run` gets a `StepContext`.
   *
   * @example
   * const orderId = await step('create', () => crypto.randomUUID())
   */
  readonly step: <Value, Encoding extends ValueEncoding = 'json', Options extends StepOptions = StepOptions>(
    name: string,
    run: StepFunction<Value, Options>,
    options?: Options & { readonly encoding?: Encoding | undefined },
  ) => Promise<Received<Awaited<Value>, Encoding>>
  /**
   * Adds a child task, once, and resolves to its result. Rejects with the error of the child's last attempt. `task` is the name
   * of a task, or the exported function itself, which gives the input and the result their types.
   *
   * @example
   * const images = await Promise.all(photos.map(photo => spawn(photo, resize, photo)))
   */
  readonly spawn: <Task extends AnyFunction | string, Encoding extends ValueEncoding = 'json'>(
    name: string,
    task: Task | string,
    input?: Parameters<FunctionOf<Task>>[0],
    options?: SpawnOptions & { readonly encoding?: Encoding | undefined },
  ) => Promise<Received<Awaited<ReturnType<FunctionOf<Task>>>, Encoding>>
  /**
   * Submits a job with one task per input, once, and resolves when the job has finished. Read its results inside a `step`. Rejects
   * with the code `TASKS_FAILED`, `JOB_CANCELLED`, `JOB_NOT_FOUND` or `JOB_FAILED`, or with the error of the inputs.
   *
   * @example
   * const job = await map('resize', resize, photos)
   */
  readonly map: <Task extends AnyFunction | string, Encoding extends ValueEncoding = 'json'>(
    name: string,
    task: Task | string,
    inputs: MapInputs<Parameters<FunctionOf<Task>>[0]>,
    options?: MapOptions & { readonly encoding?: Encoding | undefined },
  ) => Promise<MappedJob<Received<Awaited<ReturnType<FunctionOf<Task>>>, Encoding>>>
  /**
   * Resolves this many milliseconds after the first call with this name, by the servers' clock.
   *
   * @example
   * await sleep('embargo', 86_400_000)
   */
  readonly sleep: (name: string, ms: number) => Promise<void>
  /**
   * Resolves to the value of an event from `QueuedTask.send`, even if that came first. Rejects with `EventTimeoutError`.
   *
   * @example
   * const manager = await waitFor<string>('approved', { timeoutMs: 86_400_000 })
   */
  readonly waitFor: <Value = unknown>(name: string, options?: WaitForOptions) => Promise<Value>
  /**
   * Ends this run, and starts the task afresh with this input and an empty journal. The task keeps its ids, its keys and its
   * unread events. The promise never settles.
   *
   * @example
   * if (!(await step('check', () => isReady(url)))) return restart(url, { delayMs: 60_000 })
   */
  readonly restart: (input: unknown, options?: RestartOptions) => Promise<never>
}

/**
 * An object may lack these members, but reading one never gives `undefined`. So a test that builds a `TaskContext` for a task
 * without steps need not name them. The members inherit their `?` from `Partial`, and the compiler adds no `undefined` to
 * an inherited member whose type mentions `void`.
 */
export type Omissible<Members> = {
  readonly [Name in keyof Partial<Members>]: Members[Name] | (Members[Name] & void)
}
