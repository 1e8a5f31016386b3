import { UsageError } from '@conclave/core'

/** How a task thread opens and closes something that its tasks share, such as a pool of database connections. */
export interface ResourceDefinition<T> {
  /** Runs once per thread, before its first task. If it throws, that attempt fails, and the next attempt calls it again. */
  readonly open: () => T | PromiseLike<T>
  /** Runs after the last task of the thread, also when the node leaves. */
  readonly close?: ((value: T) => unknown) | undefined
}

/** Something that the tasks of one thread share. */
export interface Resource<T> {
  /** What `open` has returned. Throws `UsageError` outside of a task. */
  readonly value: T
}

/** A resource as its thread sees it. */
export interface DefinedResource {
  readonly definition: ResourceDefinition<unknown>
  opened: { readonly value: unknown } | undefined
}

/** A task module may import another copy of Conclave than its thread, so the list belongs to the thread's global object. */
const RESOURCES = Symbol.for('conclave.resources')

/**
 * Defines a resource. Call it at the top level of a task module, or of a module that it imports. Each thread opens its
 * resources in the order of their definitions, and closes them in reverse. A thread that runs no task opens nothing.
 *
 * @example
 * const journal = defineResource({ open: () => open('journal.txt', 'a'), close: file => file.close() })
 */
export function defineResource<T>(definition: ResourceDefinition<T>): Resource<T> {
  const { open, close } = definition
  if (typeof open !== 'function' || !['function', 'undefined'].includes(typeof close))
    throw new UsageError('a resource needs a function open, and may have a function close')
  const resource: DefinedResource = {
    definition: definition as ResourceDefinition<unknown>,
    opened: undefined,
  }
  definedResources().push(resource)
  return {
    get value(): T {
      if (resource.opened !== undefined) return resource.opened.value as T
      throw new UsageError(
        'the resource is not open: define it at the top level of a module, and use it in a task',
      )
    },
  }
}

/** The resources of this thread, in the order of their definitions. */
export function definedResources(): DefinedResource[] {
  return ((globalThis as { [RESOURCES]?: DefinedResource[] })[RESOURCES] ??= [])
}
