import { UsageError } from '@conclave/core'
import type { HostedHandlers } from '../../run/thread/attempt-host.ts'
import type { AnyTask } from '../../run/thread/load-tasks.ts'
import {
  ANY_TASK,
  checkTaskName,
  handlerNameOf,
  plainNameOf,
  type HandlerNames,
  type WantedTask,
} from '../../tasks/task-names.ts'
import { functionNameOf } from '../../tasks/task.ts'
import { batchTermsOf } from './batched.ts'
import type { Batcher, BatchTerms } from './batcher.ts'

/** The handlers of a worker, by name. */
export class HandlerTable implements HostedHandlers {
  readonly #names: HandlerNames
  readonly #handlers = new Map<string, { readonly given: unknown; readonly run: AnyTask }>()

  /** Throws `UsageError`. */
  constructor(queue: string, handlers: unknown) {
    if (typeof handlers === 'function')
      this.#handlers.set(ANY_TASK, { given: undefined, run: handlers as AnyTask })
    else if (typeof handlers === 'object' && handlers !== null && !Array.isArray(handlers)) {
      // A module may export other things beside its tasks.
      const isModule = Reflect.get(handlers, Symbol.toStringTag) === 'Module'
      for (const [name, given] of Object.entries(handlers)) {
        if (typeof given === 'function') this.#add(name, given as AnyTask, handlers)
        else if (!isModule) throw new UsageError(`the handler '${name}' is not a function`)
      }
    }
    if (this.#handlers.size === 0)
      throw new UsageError(
        'work takes a function, or an object whose own properties are functions: { send: mail => mailer.send(mail) }',
      )
    this.#names = { queue, handlers: [...this.#handlers.keys()] }
    const isBatched = ([, handler]: [string, unknown]): boolean =>
      batchTermsOf(handler as object) !== undefined
    const [withBatches, without] = [true, false].map(
      wanted => [...this.functions].find(each => isBatched(each) === wanted)?.[0],
    )
    // The slots for a batch would let as many single tasks run at once.
    if (withBatches !== undefined && without !== undefined)
      throw new UsageError(
        `the handler '${withBatches}' takes batches, and '${without}' does not: call work once for each kind`,
      )
  }

  /** Sends the attempts of each handler from `batched` to a batcher of its own, and returns those. */
  useBatchers(create: (terms: BatchTerms) => Batcher): readonly Batcher[] {
    return [...this.functions].flatMap(([name, given]) => {
      const terms = batchTermsOf(given as object)
      if (terms === undefined) return []
      const batcher = create(terms)
      this.#handlers.set(name, { given, run: (input, context) => batcher.add(input, context) })
      return batcher
    })
  }

  get names(): readonly string[] {
    return this.#names.handlers
  }

  /** The functions as the program has passed them. */
  get functions(): ReadonlyMap<string, unknown> {
    return new Map([...this.#handlers].map(([name, { given, run }]) => [name, given ?? run]))
  }

  /** The leader assigns only tasks that have a handler. A leader of 0.4.0 takes all text before a `#` for a module. */
  nameIn(wanted: WantedTask): string {
    return (
      handlerNameOf(this.#names, wanted) ??
      (this.#handlers.has(ANY_TASK) ? wanted.task : functionNameOf(wanted.task))
    )
  }

  queueOf(task: string): string | undefined {
    const isOwn = this.#handlers.has(task) || (this.#handlers.has(ANY_TASK) && plainNameOf(task) === task)
    return isOwn ? this.#names.queue : undefined
  }

  find(name: string): AnyTask {
    return (this.#handlers.get(name) ?? this.#handlers.get(ANY_TASK))!.run
  }

  nameOf(run: unknown): string | undefined {
    return this.names.find(name => name !== ANY_TASK && this.#handlers.get(name)!.given === run)
  }

  #add(name: string, given: AnyTask, owner: object): void {
    checkTaskName(name)
    this.#handlers.set(name, { given, run: given.bind(owner) })
  }
}
