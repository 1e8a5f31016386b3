import { Option } from 'commander'
import { readTextFile } from '../../api/text-file.ts'
import { parseVariables } from './env-syntax.ts'
import { OPERATOR_VARIABLES } from './operator-variables.ts'

/** The variables that files have set. The others come from the environment. */
const own = new Set<string>()

/**
 * Reads the file while the arguments are parsed, so that its variables also count for other options. As in Node.js, the
 * environment wins over the files, and a later file over an earlier file.
 */
export function envFileOption(): Option {
  const load = (path: string, earlier: readonly string[] = []): readonly string[] => {
    for (const [name, value] of parseVariables(readTextFile(path))) {
      if (process.env[name] !== undefined && !own.has(name)) continue
      process.env[name] = value
      own.add(name)
    }
    return [...earlier, path]
  }
  return new Option(
    '--env-file <file>',
    'a file of NAME=value environment variables for tasks; may be repeated',
  ).argParser(load)
}

/**
 * Returns a function that reads the files again. Its result overrides `process.env`, which still has the first values, so a variable
 * that has left the files is `undefined` in it.
 */
export function envFileReader(paths: readonly string[]): () => Record<string, string | undefined> {
  return () => {
    const variables = new Map<string, string | undefined>([...own].map(name => [name, undefined]))
    for (const path of paths)
      for (const [name, value] of parseVariables(readTextFile(path)))
        if (own.has(name) || process.env[name] === undefined) variables.set(name, value)
    for (const name of OPERATOR_VARIABLES) variables.delete(name)
    return Object.fromEntries(variables)
  }
}
