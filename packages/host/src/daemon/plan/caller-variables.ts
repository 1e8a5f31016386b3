// `restart FILE` evaluates the file with its caller's variables on top of the agent's. Messages name variables, but never show a value.

import { isDeepStrictEqual } from 'node:util'
import type { PlannedApp } from './planned-app.ts'

export type Variables = Readonly<Record<string, string>>

/** The caller's own settings, and what a shell or Node.js maintains for each process. */
const WITHHELD = /^(CONCLAVE_.*|NODE_CHANNEL_.*|PWD|OLDPWD|SHLVL|_)$/i
const MAX_LISTED_NAMES = 10

/**
 * Returns the variables of a caller that count. A caller inside a replica has inherited what the agent gave to one of the
 * `apps`. Those variables do not count, or else the file would read a replica's `PORT` or an outdated secret.
 */
export function callerVariablesOf(given: Variables, apps: readonly PlannedApp[]): Variables {
  const isReplica = given['CONCLAVE_COPY'] !== undefined
  const isInherited = (name: string, value: string): boolean =>
    (name === 'PORT' && value === given['CONCLAVE_PORT']) ||
    process.env[name] === value ||
    apps.some(
      ({ recipe: { variables, conventions } }) =>
        variables[name] === value ||
        [conventions.instanceVariable, conventions.incrementedVariable].includes(name),
    )
  return Object.fromEntries(
    Object.entries(given).filter(
      ([name, value]) => !WITHHELD.test(name) && !(isReplica && isInherited(name, value)),
    ),
  )
}

/** Returns the variables that `present` lacks, or has with another value. */
export function changedVariables(given: Variables, present: NodeJS.ProcessEnv): Variables {
  return Object.fromEntries(Object.entries(given).filter(([name, value]) => present[name] !== value))
}

/** Names what differs between two evaluations of a file, such as `API_KEY of web`. Returns `undefined` if they are equal. */
export function describeDifference(a: readonly PlannedApp[], b: readonly PlannedApp[]): string | undefined {
  const parts = [...new Set([...a, ...b].map(({ name }) => name))].flatMap(name => {
    const [one, other] = [a, b].map(apps => apps.find(app => app.name === name))
    if (one === undefined || other === undefined) return `the app ${name}`
    const [before, after] = [one.recipe.variables, other.recipe.variables]
    const names = Object.keys({ ...before, ...after }).filter(each => before[each] !== after[each])
    if (names.length > 0) return names.map(each => `${each} of ${name}`)
    return isDeepStrictEqual(one, other) ? [] : `the settings of ${name}`
  })
  const more = parts.length > MAX_LISTED_NAMES ? ` and ${parts.length - MAX_LISTED_NAMES} more` : ''
  return parts.length === 0 ? undefined : parts.slice(0, MAX_LISTED_NAMES).join(', ') + more
}
