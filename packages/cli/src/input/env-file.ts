import { basename, dirname, join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { RecipeSource } from '@conclave/cluster'
import { realPathOf } from '@conclave/core'
import { Option } from 'commander'
import { readTextFile } from '@conclave/host/base/text-file'
import { parseVariables } from './env-syntax.ts'
import { OPERATOR_VARIABLES } from './operator-variables.ts'
import { atStart, orLastGood, startProblem } from './start-folder.ts'

/** The variables that files have set. The others come from the environment. */
const own = new Set<string>()

/**
 * Reads the file while the arguments are parsed, so that its variables also count for other options. As in Node.js, the
 * environment wins over the files, and a later file over an earlier file.
 */
export function envFileOption(): Option {
  const load = (path: string, earlier: readonly string[] = []): readonly string[] => {
    for (const [name, value] of orLastGood(() => parseVariables(readTextFile(atStart(path))))) {
      if (process.env[name] !== undefined && !own.has(name)) continue
      process.env[name] = value
      own.add(name)
    }
    return [...earlier, path]
  }
  return new Option(
    '--env-file <file>',
    'a file of NAME=value environment variables; may be repeated',
  ).argParser(load)
}

/** The environment of this process before its files were read. */
export function environmentWithoutFiles(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !own.has(name)))
}

/**
 * Reads the files again. The result overrides `process.env`, which still has the first values, so a variable that has left the
 * files is `undefined` in it.
 */
export function readEnvFiles(paths: readonly string[]): Record<string, string | undefined> {
  const variables = new Map<string, string | undefined>([...own].map(name => [name, undefined]))
  for (const path of paths)
    for (const [name, value] of parseVariables(readTextFile(path)))
      if (own.has(name) || process.env[name] === undefined) variables.set(name, value)
  for (const name of OPERATOR_VARIABLES) variables.delete(name)
  return Object.fromEntries(variables)
}

/** The recipes of a program that has no other files. Without `rollback`, they never change. */
export function envFileRecipes(paths: readonly string[], rollback: boolean): RecipeSource {
  const first = { variables: readEnvFiles(paths.map(path => relocated(path, atStart))) }
  const hasChanged = (): boolean => {
    try {
      return !isDeepStrictEqual(readEnvFiles(paths), first.variables)
    } catch {
      return true
    }
  }
  return {
    first,
    problem: startProblem(),
    async read({ relocate, warn }) {
      if (rollback) return { variables: readEnvFiles(paths.map(path => relocated(path, relocate))) }
      if (hasChanged())
        warn(
          'an --env-file has changed, but the replicas keep its old values, because --no-rollback never rereads it',
        )
      return first
    },
  }
}

/** Keeps the path as the user knows it, unless the file must be read from another release. */
export function relocated(path: string, relocate: (path: string) => string): string {
  const real = join(realPathOf(dirname(path)), basename(path))
  return relocate(real) === real ? path : relocate(real)
}
