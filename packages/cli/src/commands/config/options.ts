import type { ZooKeeper } from '@conclave/client'
import { ConclaveError } from '@conclave/core'
import type { Config, StandardSchemaV1 } from '@conclave/recipes'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { addConnectionOptions, type ConnectionValues } from '../../input/connection-options.ts'
import { withServers, type ServerConnection } from '../../connecting/with-servers.ts'

// Helpers that the subcommands of `conclave config` share.

export interface ConfigValues extends ConnectionValues {
  readonly schema?: string
}

/** Adds the name as the first argument, and the options of the connection. */
export function addConfigOptions(command: Command): Command {
  return addConnectionOptions(command.argument('<name>', "a name such as 'app/limits', or any znode path"))
}

export function schemaOption(): Option {
  return new Option(
    '--schema <module#name>',
    'validate values with an exported schema, such as zod, valibot or ArkType (default: accept any JSON)',
  )
}

/** Reads a version as `conclave config history` shows it. */
export function parseVersion(text: string): bigint {
  if (/^0x[\da-f]{1,16}$/i.test(text)) return BigInt(text)
  throw new InvalidArgumentError("It must be a version such as 0x2f: 'conclave config history' shows them.")
}

export function noConfig(name: string): ConclaveError {
  const message = `there is no configuration '${name}': 'conclave config list' shows all`
  return new ConclaveError(message, { code: 'NO_CONFIG' })
}

/** Connects, and opens the configuration for `use`. */
export async function withConfig(
  name: string,
  options: ConfigValues & ServerConnection,
  command: Command,
  use: (config: Config, zk: ZooKeeper) => Promise<void>,
): Promise<void> {
  const { Config } = await import('@conclave/recipes')
  const schema = await schemaOf(options)
  await withServers(options, command, zk => use(new Config(zk, name, { schema }), zk))
}

async function schemaOf({ schema }: ConfigValues): Promise<StandardSchemaV1 | undefined> {
  if (schema === undefined) return undefined
  const { loadSchema } = await import('./load-schema.ts')
  return loadSchema(schema)
}
