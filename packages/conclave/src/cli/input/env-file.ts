import { Option } from 'commander'
import { readTextFile } from '../../api/text-file.ts'
import { parseVariables } from './env-syntax.ts'

/**
 * Reads the file while the arguments are parsed, so that its variables also count for other options. As in Node.js, the
 * environment wins over the files, and a later file over an earlier file.
 */
export function envFileOption(): Option {
  const own = new Set<string>()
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
