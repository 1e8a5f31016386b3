import { UsageError, type Clock } from '@conclave/core'
import type { HostedHandlers } from '../../run/thread/attempt-host.ts'
import type { AnyTask } from '../../run/thread/load-tasks.ts'
import {
  ANY_TASK,
  checkTaskName,
  handlerNameOf,
  plainNameOf,
  type HandlerNames,
  type WantedTask,
} from '../../base/tasks/task-names.ts'
import { functionNameOf } from '../../base/tasks/task.ts'
import { batchTermsOf } from './batched.ts'
import { Batcher, type BatchTerms } from './batcher.ts'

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
    const [name, terms] = this.#findBatched() ?? []
    // A batched handler must be the only handler of its worker. Handlers share their slots, so the others
    // could run as many tasks at once as a batch has.
    if (terms !== undefined && this.#handlers.size > 1)
      throw new UsageError(
        `the handler '${name}' takes batches, so it needs a worker of its own: call work again for the other handlers`,
      )
  }

  /** If the handler is from `batched`, this sends its attempts to a batcher of their own. */
  useBatcher(clock: Clock): Batcher | undefined {
    const [name, terms] = this.#findBatched() ?? []
    if (terms === undefined) return undefined
    const batcher = new Batcher(terms, clock)
    this.#handlers.set(name!, {
      given: this.functions.get(name!),
      run: batcher.handler,
    })
    return batcher
  }

  #findBatched(): readonly [name: string, terms: BatchTerms] | undefined {
    for (const [name, given] of this.functions) {
      const terms = batchTermsOf(given as object)
      if (terms !== undefined) return [name, terms]
    }
    return undefined
  }

  get names(): readonly string[] {
    return this.#names.handlers
  }

  /** The functions as the program has passed them. */
  get functions(): ReadonlyMap<string, unknown> {
    return new Map([...this.#handlers].map(([name, { given, run }]) => [name, given ?? run]))
  }

  /** The leader assigns only tasks that have a handler. */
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
