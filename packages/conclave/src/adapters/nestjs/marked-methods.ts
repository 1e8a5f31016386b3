import type { ModulesContainer } from '@nestjs/core'
import { UsageError } from '@conclave/core'
import { marksOf, type Mark } from './decorators.ts'

export type Method = (...args: unknown[]) => unknown

export type MarkedMethod<Type extends Mark['type']> = Extract<Mark, { type: Type }> & {
  readonly instance: Record<string, Method>
  /** `Class.method`. */
  readonly label: string
}

/** Finds the methods with a decorator among the app's providers and controllers. Throws `UsageError`. */
export function markedMethods<Type extends Mark['type']>(
  modules: ModulesContainer,
  type: Type,
): MarkedMethod<Type>[] {
  const seen = new Set<object>()
  const wrappers = [...modules.values()].flatMap(each => [
    ...each.providers.values(),
    ...each.controllers.values(),
  ])
  return wrappers.flatMap(wrapper => {
    const { instance } = wrapper
    if (typeof instance !== 'object' || instance === null || seen.has(instance)) return []
    seen.add(instance)
    return marksOf(instance)
      .filter(mark => mark.type === type)
      .map(mark => {
        const label = `${instance.constructor.name}.${mark.key}`
        if (wrapper.isTransient || !wrapper.isDependencyTreeStatic())
          throw new UsageError(
            `${label} has @${type}, so its provider must be a singleton without request-scoped dependencies`,
          )
        return { ...mark, instance, label } as MarkedMethod<Type>
      })
  })
}
