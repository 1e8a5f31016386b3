import { UsageError } from '@conclave/core'
import type { TaskContext } from './task.ts'

/**
 * Runs around each attempt. `next` calls the next middleware, and finally the task. The attempt ends with what the middleware
 * returns or throws. If the task parks in `sleep`, `waitFor`, `spawn` or `map`, the promise of `next` never settles.
 */
export type TaskMiddleware<Context = TaskContext> = (
  input: unknown,
  context: Context,
  next: () => Promise<unknown>,
) => unknown

type Task = (input: unknown, context: TaskContext) => unknown

/** A task module may import another copy of Conclave than its thread, so the list belongs to the thread's global object. */
const MIDDLEWARE = Symbol.for('conclave.middleware')
const scope = globalThis as { [MIDDLEWARE]?: TaskMiddleware[] }

/**
 * Wraps all tasks that run in this thread. Call it at the top level of a task module, or of a module that it imports. The first
 * middleware is the outermost.
 *
 * @example
 * defineMiddleware((input, context, next) => tracer.trace(context.task, next))
 */
export function defineMiddleware(middleware: TaskMiddleware<TaskContext & { readonly task: string }>): void {
  if (typeof middleware !== 'function')
    throw new UsageError('defineMiddleware takes a function (input, context, next)')
  ;(scope[MIDDLEWARE] ??= []).push(middleware as TaskMiddleware)
}

/** Wraps a task in the middleware of this thread, and inside that in `own`. */
export function withMiddleware(task: Task, own: readonly TaskMiddleware[] | undefined): Task {
  return wrap(wrap(task, own), scope[MIDDLEWARE])
}

function wrap(task: Task, middleware: readonly TaskMiddleware[] | undefined): Task {
  return (
    middleware?.reduceRight<Task>(
      (inner, around) => (input, context) => around(input, context, async () => inner(input, context)),
      task,
    ) ?? task
  )
}
