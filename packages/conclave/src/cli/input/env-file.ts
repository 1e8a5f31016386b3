import { randomUUID } from 'node:crypto'
import { Option } from 'commander'
import { parse } from 'dotenv'
import { readTextFile } from '../../library/text-file.ts'

const NAME = /^([ \t]*(?:export[ \t]+)?)([^\s#='"`\\]+)(?=[ \t]*=)/gm

/**
 * Reads the file while the arguments are parsed, so that its variables also count for other options. As in Node.js, the
 * environment wins over the files, and a later file over an earlier file. The parser of Node.js has other faults in each version.
 */
export function envFileOption(): Option {
  const own = new Set<string>()
  const load = (path: string, earlier: readonly string[] = []): readonly string[] => {
    for (const [name, value] of variablesIn(readTextFile(path))) {
      if (process.env[name] !== undefined && !own.has(name)) continue
      process.env[name] = value
      own.add(name)
    }
    return [...earlier, path]
  }
  return new Option('--env-file <file>', 'variables for the tasks, as NAME=value; may be repeated').argParser(
    load,
  )
}

/** dotenv skips names such as `Logging:Level`, so each name passes it as a number. A line of a quoted value can look like a name too. */
function variablesIn(text: string): (readonly [string, string])[] {
  const names: string[] = []
  const mark = randomUUID()
  const masked = text.replace(
    NAME,
    (_, start: string, name: string) => `${start}${mark}${names.push(name) - 1}`,
  )
  const unmask = (part: string): string =>
    part.replace(new RegExp(`${mark}(\\d+)`, 'g'), (_, at: string) => names[Number(at)]!)
  return Object.entries(parse(masked)).map(([name, value]) => [unmask(name), unmask(value)])
}
