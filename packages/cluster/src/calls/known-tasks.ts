import { fullNameOf, handlerNameOf, type HandlerNames } from '../base/tasks/task-names.ts'
import { isTaskNamed } from '../base/tasks/task.ts'

/** All tasks that nodes have, or had before they died. A call of such a task waits for a node. */
export class KnownTasks {
  readonly #ofModules = new Set<string>()
  /** By queue. */
  readonly #handlers = new Map<string, readonly string[]>()

  get fullNames(): string[] {
    const ofHandlers = [...this.#handlers].flatMap(([queue, names]) =>
      names.map(name => fullNameOf(queue, name)),
    )
    return [...this.#ofModules, ...ofHandlers].sort()
  }

  get hasModules(): boolean {
    return this.#ofModules.size > 0
  }

  add(tasks: readonly string[] = []): void {
    for (const task of tasks) this.#ofModules.add(task)
  }

  addHandlers({ queue, handlers }: HandlerNames): void {
    this.#handlers.set(queue, [...new Set(handlers.concat(this.#handlers.get(queue) ?? []))])
  }

  has(task: string): boolean {
    return (
      [...this.#ofModules].some(full => isTaskNamed(full, task)) ||
      [...this.#handlers].some(
        ([queue, handlers]) => handlerNameOf({ queue, handlers }, { task }) !== undefined,
      )
    )
  }
}

/** Returns the full names of a node's tasks that this name means. */
export function namesOn(
  {
    tasks = [],
    pool,
  }: { readonly tasks?: readonly string[] | undefined; readonly pool?: HandlerNames | undefined },
  task: string,
): string[] {
  if (pool === undefined) return tasks.filter(full => isTaskNamed(full, task))
  const name = handlerNameOf(pool, { task })
  return name === undefined ? [] : [fullNameOf(pool.queue, name)]
}
