// The name of a handler is plain text. Outside of its queue, a handler also has the full name `queue#handler`.

import { UsageError } from '@conclave/core'

/** The name of a handler that takes all tasks of its queue. */
export const ANY_TASK = '*'

/** `Invoice #17` and `C# build` name no module. */
const WITH_MODULE = /^[^#/]*[^#/\s]#([^#/\s][^#/]*)$/
const WITH_PATH = /\/[^#]*\.[cm]?[jt]sx?#/

/** The handlers of one worker. */
export interface HandlerNames {
  readonly queue: string
  readonly handlers: readonly string[]
}

/** What chooses the handler of a task. */
export interface WantedTask {
  readonly task: string
  /** Absent in a job and in a plain call. */
  readonly queue?: string | undefined
  /** See `JobRecord.handlerQueue`. */
  readonly handlerQueue?: string | undefined
}

/** Throws `UsageError` if no task can have this name. */
export function checkTaskName(task: string): void {
  if (typeof task !== 'string') throw taskNameError(String(task))
  if (task === '' || WITH_PATH.test(task)) throw taskNameError(task)
}

export function taskNameError(task: string): UsageError {
  return new UsageError(
    `'${task}' cannot be the name of a task; write function or module#function, or the name of a handler`,
  )
}

/** Removes the module from a name of the form `module#function`. Any other name stays whole, also `PR#17`. */
export function plainNameOf(task: string): string {
  const name = WITH_MODULE.exec(task)?.[1]
  return name === undefined || /^\d/.test(name) ? task : name
}

/**
 * Returns the name under which a worker runs a task, or `undefined` if it has no handler for the task. A handler for all names gets
 * only work that names its queue, because it would otherwise take every job of the cluster.
 *
 * @internal
 */
export function handlerNameOf({ queue, handlers }: HandlerNames, wanted: WantedTask): string | undefined {
  const { task, handlerQueue } = wanted
  if ((handlerQueue ?? queue) !== queue) return undefined
  if (task !== ANY_TASK && handlers.includes(task)) return task
  const takesAll = handlers.includes(ANY_TASK)
  if ((handlerQueue ?? wanted.queue) === queue) {
    const name = WITH_MODULE.exec(task)?.[1]
    if (name !== undefined && handlers.includes(name)) return name
    return takesAll ? plainNameOf(task) : undefined
  }
  const name = task.slice(queue.length + 1)
  return task === fullNameOf(queue, name) && (takesAll || handlers.includes(name)) ? name : undefined
}

/** @internal */
export function fullNameOf(queue: string, handler: string): string {
  return `${queue}#${handler}`
}
