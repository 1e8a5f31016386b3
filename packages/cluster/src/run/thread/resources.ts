import { definedResources } from '../../base/tasks/resource.ts'
import { describeThrown, type TaskError } from '../../base/tasks/task-error.ts'

/** Opens and closes the resources that the modules of this thread have defined. */
export class ThreadResources {
  readonly #resources = definedResources()
  #opening: Promise<void> | undefined
  /** A worker of `queue.work` can start while the resources of the previous one still close. */
  #closing: Promise<TaskError[]> | undefined

  /** A resource of a module that a task imports later is opened before the next task. */
  get areOpen(): boolean {
    if (this.#closing !== undefined) return false
    return this.#resources.length === 0 || this.#resources.at(-1)!.opened !== undefined
  }

  /** Attempts that begin together share one opening. After a failure, the next call continues with the resource that failed. */
  open(): Promise<void> {
    if (this.#opening !== undefined) return this.#opening
    const opening = this.#openAll().finally(() => {
      if (this.#opening === opening) this.#opening = undefined
    })
    return (this.#opening = opening)
  }

  /** Closes every open resource, even if some fail. Returns their errors. */
  close(): Promise<TaskError[]> {
    const closing = this.#closeAll().finally(() => {
      if (this.#closing === closing) this.#closing = undefined
    })
    // A later attempt needs an opening of its own, which follows this closing.
    this.#opening = undefined
    return (this.#closing = closing)
  }

  async #closeAll(): Promise<TaskError[]> {
    await Promise.all([this.#closing, this.#opening?.catch(() => {})])
    const errors: TaskError[] = []
    for (const resource of this.#resources.toReversed()) {
      if (resource.opened === undefined) continue
      try {
        await resource.definition.close?.(resource.opened.value)
      } catch (error) {
        errors.push(describeThrown(error))
      }
      resource.opened = undefined
    }
    return errors
  }

  async #openAll(): Promise<void> {
    if (this.#closing !== undefined) await this.#closing
    for (const resource of this.#resources) resource.opened ??= { value: await resource.definition.open() }
  }
}
