// A definition exists only for the compiler. At run time it is the queue's name, and its queue is an ordinary `Queue`.

import type { WaitOptions } from '@conclave/recipes'
import { checkQueueName } from '../../base/tasks/queue-options.ts'
import type { Handler, Handlers, QueueWorker, WorkOptions } from '../../base/tasks/queue-worker.ts'
import type { Received } from '../../base/tasks/received.ts'
import type { Omissible, WaitForOptions } from '../../base/tasks/step-functions.ts'
import type { TaskEvent } from '../../base/tasks/task-event.ts'
import type { HandlerContext, TaskInput, TaskName, TaskOutput } from '../../base/tasks/task.ts'
import type { ValueEncoding } from '../../base/tasks/value-encoding.ts'
import type { EventsOptions } from '../../jobs/job-events.ts'
import type { QueueEvent, QueueEventsOptions, TaskProgress } from '../model/insights.ts'
import type { QueuedTaskInfo } from '../model/views.ts'
import type { AddOptions, Queue } from './queue.ts'
import type { QueuedTask, SendOptions } from './queued-task.ts'
import type { NewInput, RetryTaskOptions, TaskChanges } from './task-changes.ts'

/** What the tasks of a defined queue receive and report while they run. */
export interface QueueMessages {
  /** The payload of each event, by its name. Default: the queue has no events. */
  readonly events?: object
  /** The argument of `progress`. Default `unknown`. */
  readonly progress?: unknown
}

/** A queue's name with its types. See `defineQueue`. */
export type QueueDefinition<Tasks, Messages extends QueueMessages = QueueMessages> = string & {
  /** Only for the compiler. */
  readonly '~types': { readonly tasks: Tasks; readonly messages: Messages }
}

/**
 * Names a queue and its types once, for producers and workers. Pass the result to `cluster.queue`. Nothing is stored. Throws `UsageError`.
 *
 * @example
 * const REPORTS = defineQueue<{ render(month: string): number }, { progress: number }>('reports')
 * await cluster.queue(REPORTS).add('render', 'May')
 */
export function defineQueue<Tasks, Messages extends QueueMessages = QueueMessages>(
  name: string,
): QueueDefinition<Tasks, Messages> {
  checkQueueName(name)
  return name as QueueDefinition<Tasks, Messages>
}

/** Keeps a name of the type `any` from passing for a definition. */
export type Inferred<Tasks> = unknown extends Tasks ? never : unknown

type Events<Messages> = Messages extends { readonly events: infer Payloads } ? Payloads : object
type EventName<Messages> = keyof Events<Messages> & string
type Progress<Messages> = Messages extends { readonly progress: infer Value } ? Value : unknown
type With<Encoding> = { readonly encoding?: Encoding | undefined }

/** Refuses a value whose receiver would get another type, such as a string for a `Date`. */
type Sendable<Value, Encoding extends ValueEncoding> = [Received<Value, Encoding>] extends [Value]
  ? Value
  : Value & {
      readonly "arrives as another type: use plain data, or encoding: 'rich' for a Date, Map or Set": never
    }

type ValueAndOptions<Value, Encoding extends ValueEncoding, Options> = undefined extends Value
  ? [value?: NoInfer<Sendable<Value, Encoding>>, options?: Options & With<Encoding>]
  : [value: NoInfer<Sendable<Value, Encoding>>, options?: Options & With<Encoding>]

/** The step's name is the event's name, unless the option `event` is set. */
type WaitFor<Messages> = <Name extends string, Event extends EventName<Messages> = never>(
  name: [Event] extends [never] ? (Name extends EventName<Messages> ? Name : EventName<Messages>) : Name,
  options?: WaitForOptions & { readonly event?: Event },
) => Promise<Events<Messages>[[Event] extends [never] ? Name & EventName<Messages> : Event]>

/** The context of a defined queue's handler, with typed `progress` and `waitFor`. */
export interface DefinedContext<Messages extends QueueMessages>
  extends Omit<HandlerContext, 'progress' | 'waitFor'>, Omissible<{ readonly waitFor: WaitFor<Messages> }> {
  /** See `TaskContext.progress`. */
  readonly progress: (value: Progress<Messages>) => void
}

/** Checks each member of a union, because a task of unknown name may have any of the queue's inputs. */
type EachSendable<Value, Encoding extends ValueEncoding> = Value extends unknown
  ? Sendable<Value, Encoding>
  : never

type WithInput<Options, Input, Encoding extends ValueEncoding> = Omit<Options, keyof NewInput> &
  With<Encoding> & { readonly input?: NoInfer<EachSendable<Input, Encoding>> | undefined }

/** A `QueuedTask` of a defined queue. `Stored` is the encoding of its input. */
export interface DefinedTask<
  Output,
  Messages extends QueueMessages,
  Input = unknown,
  Stored extends ValueEncoding = ValueEncoding,
> extends Omit<QueuedTask<Output>, 'send' | 'events' | 'info' | 'change' | 'retry' | 'input'> {
  /** See `QueuedTask.change`. */
  change<Encoding extends ValueEncoding = Stored>(
    changes: WithInput<TaskChanges, Input, Encoding>,
    options?: WaitOptions,
  ): Promise<boolean>
  /** See `QueuedTask.retry`. */
  retry<Encoding extends ValueEncoding = Stored>(
    options?: WithInput<RetryTaskOptions, Input, Encoding>,
  ): Promise<boolean>
  /** See `QueuedTask.input`. */
  input(options?: WaitOptions): Promise<Input>
  /** See `QueuedTask.send`. */
  send<Event extends EventName<Messages>, Encoding extends ValueEncoding = 'json'>(
    event: Event,
    ...rest: ValueAndOptions<Events<Messages>[Event], Encoding, SendOptions>
  ): Promise<void>
  /** See `QueuedTask.events`. */
  events(
    options?: EventsOptions,
  ): AsyncIterableIterator<
    | Exclude<TaskEvent, { type: 'progress' }>
    | (Extract<TaskEvent, { type: 'progress' }> & { readonly value: Received<Progress<Messages>> })
  >
  /** See `QueuedTask.info`. */
  info(
    ...options: Parameters<QueuedTask['info']>
  ): Promise<QueuedTaskInfo & { readonly progress?: Received<Progress<Messages>> }>
}

type DefinedHandlers<Tasks, Messages extends QueueMessages> = {
  readonly [Name in TaskName<Tasks>]?: (
    input: TaskInput<Tasks, Name>,
    context: DefinedContext<Messages>,
  ) => ReturnType<NonNullable<Handlers<Tasks>[Name]>>
}

type InputOf<Tasks, Name extends TaskName<Tasks>> = { [Each in Name]: TaskInput<Tasks, Each> }[Name]

type NewTask<Tasks, Name extends TaskName<Tasks>, Encoding extends ValueEncoding> = {
  [Each in Name]: Omit<AddOptions, 'encoding' | 'signal'> & {
    readonly task: Each
    readonly input: Sendable<TaskInput<Tasks, Each>, Encoding>
  }
}[Name]

/** A `Queue` whose task names, inputs, events, progress and results the compiler checks. */
export interface DefinedQueue<Tasks, Messages extends QueueMessages = QueueMessages> extends Omit<
  Queue<Tasks>,
  'add' | 'addMany' | 'work' | 'task' | 'events'
> {
  /** See `Queue.add`. */
  add<
    // `keyof` makes a compiler error list the names, instead of the alias.
    Name extends TaskName<Tasks> & keyof Tasks,
    Encoding extends ValueEncoding = 'json',
  >(
    task: Name,
    ...rest: ValueAndOptions<TaskInput<Tasks, Name>, Encoding, AddOptions>
  ): Promise<DefinedTask<TaskOutput<Tasks, Name, Encoding>, Messages, InputOf<Tasks, Name>, Encoding>>
  /** See `Queue.addMany`. */
  addMany<Name extends TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    tasks: Iterable<NewTask<Tasks, Name, NoInfer<Encoding>>>,
    options?: With<Encoding> & Pick<AddOptions, 'signal'>,
  ): Promise<DefinedTask<TaskOutput<Tasks, Name, Encoding>, Messages, InputOf<Tasks, Name>, Encoding>[]>
  /** See `Queue.work`. */
  work(
    handlers:
      | DefinedHandlers<Tasks, Messages>
      | ((input: TaskInput<Tasks, TaskName<Tasks>>, context: DefinedContext<Messages>) => unknown),
    options?: WorkOptions,
  ): Promise<QueueWorker>
  /** Takes handlers of which some declare a plain `HandlerContext`. */
  work(handlers: Handlers<Tasks> | Handler<Tasks>, options?: WorkOptions): Promise<QueueWorker>
  /** See `Queue.task`. Its result is that of any task of the queue, unless you name one: `task<'render'>(id)`. */
  task<Name extends TaskName<Tasks> = TaskName<Tasks>, Encoding extends ValueEncoding = 'json'>(
    id: string,
  ): DefinedTask<
    { [Each in Name]: TaskOutput<Tasks, Each, Encoding> }[Name],
    Messages,
    InputOf<Tasks, Name>,
    Encoding
  >
  /** See `Queue.events`. */
  events(options?: QueueEventsOptions<false>): AsyncIterableIterator<QueueEvent>
  events(
    options: QueueEventsOptions,
  ): AsyncIterableIterator<QueueEvent | (TaskProgress & { readonly progress: Received<Progress<Messages>> })>
}
