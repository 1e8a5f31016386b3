import { inspect } from 'node:util'
import { UsageError } from '@conclave/core'
import { pathProblem } from '@conclave/protocol'

/** The znodes below which relative names lie. @internal */
export const RECIPE_ROOTS = {
  lock: '/locks',
  election: '/elections',
  configuration: '/config',
  service: '/services',
  job: '/ticks',
} as const

/** Processes report the outages of services below this znode. @internal */
export const SERVICE_PROBLEMS_ROOT = '/service-problems'

/** Each service with shards has a folder below this znode. @internal */
export const SERVICE_SHARDS_ROOT = '/service-shards'

/** An absolute path passes through, so that a program keeps its existing znodes. Throws `UsageError`. @internal */
export function recipePath(kind: keyof typeof RECIPE_ROOTS, name: string): string {
  const invalid = (problem: string): Error =>
    new UsageError(`${inspect(name)} is not a valid ${kind} name: ${problem}`)
  if (typeof name !== 'string' || name === '') throw invalid('it must be a non-empty string')
  const path = name.startsWith('/') ? name : `${RECIPE_ROOTS[kind]}/${name}`
  const problem = path === '/' ? 'it is the root znode' : pathProblem(path)
  if (problem !== undefined) throw invalid(problem)
  return path
}
