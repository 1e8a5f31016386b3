import { UsageError } from '@conclave/core'
import { Command } from 'commander'
import { print } from '../../terminal/line-writer.ts'

/** `conclave schema`: what the other commands print with `--json`. */
export function schemaCommand(): Command {
  return new Command('schema')
    .description("print the JSON Schema of a command's --json output")
    .argument('[command...]', "a command such as 'jobs list' (default: list the commands)")
    .addHelpText('after', '\nExample:\n  $ conclave schema jobs list')
    .action(showSchema)
}

async function showSchema(words: readonly string[]): Promise<void> {
  // These modules are large, and no other command needs them.
  const { outputSchemas } = await import('./output-schemas.ts')
  const { z } = await import('zod')
  if (words.length === 0) return print(Object.keys(outputSchemas).join('\n'))
  const name = words.join(' ')
  const schema = outputSchemas[name]
  if (schema === undefined) {
    throw new UsageError(`'${name}' is no command with --json: 'conclave schema' lists them`)
  }
  await print(JSON.stringify(z.toJSONSchema(schema), undefined, 2))
}
