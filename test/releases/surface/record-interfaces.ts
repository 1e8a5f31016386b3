// Writes what programs in any language use as TypeScript types, so that the compiler can compare these, too: commands and
// flags, `--json` outputs, HTTP routes, metrics and error codes. The lines have the same form as those of `record-exports.ts`.
import { withLocalSchemas } from '../../support/local-schemas.ts'

import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { objectType, typeOfSchema, type Member, type Schema } from './schema-types.ts'

interface CommandFacts {
  readonly name: string
  readonly aliases: readonly string[]
  readonly arguments: readonly { required: boolean; variadic: boolean; argChoices?: readonly string[] }[]
  readonly options: readonly {
    names: readonly string[]
    value: 'required' | 'optional' | 'none'
    mandatory: boolean
    argChoices?: readonly string[]
  }[]
  readonly hasAction: boolean
  readonly commands: readonly CommandFacts[]
}

type Content = {
  readonly required?: boolean
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>
}

interface Operation {
  readonly parameters?: readonly { name: string; in: string; required: boolean; schema: Schema }[]
  readonly requestBody?: Content
  readonly responses: Readonly<Record<string, Content>>
}

/** Returns the content of `interfaces.d.ts` for a built checkout. */
export async function recordInterfaces(checkout: string): Promise<string> {
  const answers = await probe(checkout)
  const codes = readFileSync(join(checkout, 'docs', 'errors.md'), 'utf8').matchAll(/^\| `([A-Z_]+)`/gm)
  const lines = [
    "import type * as today from './today.ts'",
    ...answers.flatMap(([topic, text]) => linesOf(topic, text)),
    line('error codes', 'out', namesType([...codes].map(([, code]) => code!))),
  ]
  return `${lines.join('\n')}\n`
}

async function probe(checkout: string): Promise<readonly (readonly [topic: string, text: string])[]> {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-probe-'))
  try {
    const program = fileURLToPath(new URL('probe.mjs', import.meta.url))
    const { stdout } = await promisify(execFile)(process.execPath, [program, checkout, folder], {
      maxBuffer: 1 << 26,
    })
    return [...stdout.matchAll(/\0(.*)\n([^\0]+)/g)].map(([, topic, text]) => [topic!, text!])
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function linesOf(topic: string, text: string): readonly string[] {
  switch (topic.split(' ')[0]) {
    case 'commands':
      return commandLines(JSON.parse(text), [])
    case 'json':
      return [line(topic, 'json', typeOfSchema(JSON.parse(text)))]
    case 'openapi':
      return Object.entries(
        withLocalSchemas<{ paths: Record<string, Record<string, Operation>> }>(text).paths,
      ).flatMap(([path, operations]) =>
        Object.entries(operations).flatMap(([method, each]) =>
          routeLines(`${method.toUpperCase()} ${path}`, each),
        ),
      )
    case 'metrics': {
      const metrics = [...text.matchAll(/^# TYPE (\S+) (\w+)$/gm)]
      return [line(topic, 'out', objectType(metrics.map(([, name, kind]) => [name!, `"${kind}"`, true])))]
    }
    case 'monitor':
      return [line('metrics mntr', 'out', namesType(Object.keys(JSON.parse(text))))]
    default:
      return [
        line('admin commands', 'out', namesType(text.replaceAll(/<.*?>|^[\w ]+:/gm, ' ').match(/\w+/g)!)),
      ]
  }
}

/** A command is the type of its calls. It also accepts the flags of the commands above it. */
function commandLines(command: CommandFacts, above: readonly string[]): readonly string[] {
  const words = [...above, command.name]
  const textType = (choices?: readonly string[]): string =>
    typeOfSchema(choices ? { enum: choices } : { type: 'string' })
  const flags = command.options.flatMap(({ names, value, mandatory, argChoices }) => {
    const type = { required: textType(argChoices), optional: `${textType(argChoices)} | true`, none: 'true' }[
      value
    ]
    return names.map((name): Member => [name, type, mandatory])
  })
  const parameters = command.arguments.map(({ required, variadic, argChoices }) => {
    const type = `(${textType(argChoices)})`.replace('(string)', 'string')
    if (variadic) return `${required ? `${type}, ` : ''}...${type}[]`
    return required ? type : `${type}?`
  })
  const isGroup = command.commands.length > 0 && parameters.length === 0
  const own: Member[] = [
    ...command.aliases.map((alias): Member => [`alias ${alias}`, 'true', false]),
    ...(isGroup && !command.hasAction
      ? []
      : [['arguments', `[${parameters.join(', ')}]`, !isGroup] as const]),
    ...flags,
  ]
  const inherited = above.length === 0 ? '' : `Omit<${identifier(above.join(' '))}, 'arguments'> & `
  return [
    line(words.join(' '), 'in', inherited + objectType(own)),
    ...command.commands.flatMap(each => commandLines(each, words)),
  ]
}

function routeLines(
  route: string,
  { parameters = [], requestBody, responses }: Operation,
): readonly string[] {
  const contentOf = ({ content = {}, required = true }: Content): Member[] =>
    Object.entries(content).map(([type, { schema }]) => [type, typeOfSchema(schema), required])
  // The names of path parameters are not part of a request.
  const name = route.replaceAll(/\{\w+\}/g, '$')
  const query = parameters.filter(each => each.in === 'query')
  const request = [
    ...query.map(({ name, schema, required }): Member => [name, typeOfSchema(schema), required]),
    ...contentOf(requestBody ?? {}),
  ]
  const answers = Object.entries(responses)
    .filter(([status]) => status !== 'default')
    .map(([status, response]): Member => [status, objectType(contentOf(response)), true])
  return [
    line(`${name} request`, 'in', objectType(request)),
    line(`${name} response`, 'json', objectType(answers)),
  ]
}

function namesType(names: readonly string[]): string {
  return objectType([...new Set(names)].map(name => [name, 'true', true]))
}

/** `json` is like `out`, but programs must expect new values in a field that lists its values. */
function line(title: string, direction: 'in' | 'out' | 'json', type: string): string {
  const name = identifier(title)
  return `/** today.${name} ${direction} */ export type ${name} = ${type}`
}

function identifier(title: string): string {
  return title.replaceAll(/[^\w$]+/g, '_')
}
