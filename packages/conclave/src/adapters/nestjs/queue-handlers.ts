import { isDeepStrictEqual } from 'node:util'
import type { WorkOptions } from '@conclave/cluster'
import { definedOf, UsageError } from '@conclave/core'
import type { MarkedMethod, Method } from './marked-methods.ts'

interface QueueWork {
  readonly handlers: Record<string, Method>
  readonly options: WorkOptions & Record<string, unknown>
}

/** Joins the handlers of each queue, for one call of `queue.work`. Throws `UsageError`. */
export function workByQueue(
  methods: readonly MarkedMethod<'QueueHandler'>[],
): ReadonlyMap<string, QueueWork> {
  const queues = new Map<string, QueueWork>()
  for (const { queue, instance, key, label, options: given } of methods) {
    const { task = key, ...own } = given
    const { handlers, options } = queues.get(queue) ?? { handlers: {}, options: {} }
    if (Object.hasOwn(handlers, task))
      throw new UsageError(`${label} is a second handler of the task '${task}' in the queue ${queue}`)
    for (const [name, value] of Object.entries(definedOf(own)))
      if (name in options && !isDeepStrictEqual(options[name], value))
        throw new UsageError(
          `${label} sets another ${name} than an earlier handler of the queue ${queue}; they share one worker`,
        )
    queues.set(queue, {
      // The late lookup lets a test spy on the method.
      handlers: { ...handlers, [task]: (...args) => instance[key]!(...args) },
      options: { ...options, ...definedOf(own) },
    })
  }
  return queues
}
