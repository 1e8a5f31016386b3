import { resolve } from 'node:path'
import { Option, type Command } from 'commander'
import { defaultDataFolder, type StartSettings } from '@conclave/launcher'
import { wholeNumber } from '../../input/quantities.ts'

/** The options of `conclave server`. Every subcommand accepts them, before or after its name. */
interface ServerOptions {
  readonly dataDir?: string
  readonly config?: string
  readonly host?: string
  readonly port?: number
  readonly log?: string
  readonly apachePasswords?: true
  readonly verbose?: true
}

export function addServerOptions(command: Command): Command {
  return command
    .option('-d, --data-dir <folder>', "the data folder (default: this project's data folder)")
    .option('--config <file>', "a 'zoo.cfg'; other options override its settings")
    .option('--host <address>', 'the address to listen on; 0.0.0.0 for all interfaces (default: 127.0.0.1)')
    .addOption(
      new Option(
        '-p, --port <number>',
        'the port to listen on; 0 picks a free port (default: 2181)',
      ).argParser(wholeNumber(0, 65_535)),
    )
    .option(
      '--apache-passwords',
      'use Apache-compatible session passwords for this run, to prepare a migration to Apache ZooKeeper',
    )
}

export function logOption(): Option {
  return new Option('--log <file>', "the log file (default: 'conclave-server.log' in the data folder)")
}

/** The absolute path of the data folder that the options of a command name. */
export async function folderOf(command: Command): Promise<string> {
  const { dataDir, config } = command.optsWithGlobals<ServerOptions>()
  if (dataDir !== undefined) return resolve(dataDir)
  if (config === undefined) return defaultDataFolder()
  const { readDataDir } = await import('@conclave/server')
  return resolve(readDataDir(config))
}

/** The settings that the options of a command name. */
export function settingsOf(command: Command): StartSettings {
  const { config, host, port, log, apachePasswords, verbose } = command.optsWithGlobals<ServerOptions>()
  return {
    cwd: process.cwd(),
    config: config === undefined ? undefined : resolve(config),
    host,
    port,
    log: log === undefined ? undefined : resolve(log),
    apachePasswords,
    verbose,
  }
}
