// The decorators only mark methods. So their order beside other decorators does not matter, and several apps can share a class.

import type { WorkOptions } from '@conclave/cluster'
import { isRecord, UsageError } from '@conclave/core'

/** The options of `@QueueHandler`. All but `task` apply to the queue's one worker, so one of its handlers can state them for all. */
export interface QueueHandlerOptions extends WorkOptions {
  /** The name of the tasks that the method handles. Default: the method's name. */
  readonly task?: string | undefined
}

export type Mark =
  | {
      readonly type: 'QueueHandler'
      readonly key: string
      readonly queue: string
      readonly options: QueueHandlerOptions
    }
  | { readonly type: 'OncePerCluster'; readonly key: string; readonly name: string | undefined }

const marksByPrototype = new WeakMap<object, Mark[]>()

/**
 * Makes a method of a provider the handler of a queue's tasks. It gets the input and the context, as in `queue.work`. The worker
 * starts after all bootstrap hooks, and its tasks finish before the first shutdown hook. Throws `UsageError`.
 */
export function QueueHandler(queue: string, options: QueueHandlerOptions = {}): MethodDecorator {
  if (typeof queue !== 'string' || !isRecord(options as unknown))
    throw new UsageError(
      "@QueueHandler takes a queue's name and an object of options, such as @QueueHandler('mails', { task: 'send' })",
    )
  return marking('QueueHandler', key => ({ type: 'QueueHandler', key, queue, options }))
}

/**
 * Beside `@Cron` or `@Interval`, runs each tick on one replica, by the rules of `oncePerCluster`. Direct calls of the method always
 * run. `name` must be unique among all apps on the same servers, and defaults to `Class.method`. Throws `UsageError`.
 */
export function OncePerCluster(name?: string): MethodDecorator {
  if (name !== undefined && typeof name !== 'string')
    throw new UsageError("write @OncePerCluster() or @OncePerCluster('name')")
  return marking('OncePerCluster', key => ({ type: 'OncePerCluster', key, name }))
}

/** Includes inherited marks, unless a subclass gives the method its own mark of that type. */
export function marksOf(instance: object): readonly Mark[] {
  const prototype = Object.getPrototypeOf(instance) as object | null
  if (prototype === null) return []
  const own = marksByPrototype.get(prototype) ?? []
  const isReplaced = ({ type, key }: Mark): boolean =>
    own.some(each => each.type === type && each.key === key)
  return [...own, ...marksOf(prototype).filter(mark => !isReplaced(mark))]
}

function marking(type: Mark['type'], markOf: (key: string) => Mark): MethodDecorator {
  return (target, key, descriptor) => {
    if (typeof target !== 'object' || typeof key !== 'string' || typeof descriptor?.value !== 'function')
      throw new UsageError(`@${type} belongs on an instance method of a provider`)
    marksByPrototype.set(target, [...(marksByPrototype.get(target) ?? []), markOf(key)])
  }
}
