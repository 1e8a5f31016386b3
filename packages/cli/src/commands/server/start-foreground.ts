import { consoleLogger, UsageError } from '@conclave/core'
import { Command } from 'commander'
import { checkOwnership, readServerAddress, saveSettings } from '@conclave/launcher'
import { aborted, interruptSignal } from '../../interrupt.ts'
import { verboseLogger } from '../../input/options.ts'
import { say, warn } from '../../terminal/output.ts'
import { folderOf, settingsOf } from './options.ts'
import { tellOpenness } from './start.ts'

/** `conclave server start-foreground`. */
export function startForegroundCommand(): Command {
  return new Command('start-foreground')
    .description("run the server until Ctrl-C, like 'conclave server' alone")
    .addHelpText('after', '\nExample:\n  $ conclave server start-foreground --config zoo.cfg')
    .action((_options: object, command: Command) => serve(command))
}

/** The server in this process, until Ctrl-C. */
export async function serve(command: Command): Promise<void> {
  const signal = interruptSignal()
  const folder = await folderOf(command)
  const settings = settingsOf(command)
  warnOfOthers(folder)
  const { EmbeddedServer, readServerOptions } = await import('@conclave/server')
  const { config, host, port, apachePasswords } = settings
  const { options, warnings } = await readServerOptions({
    config,
    dataDir: folder,
    host,
    port,
    apachePasswords,
  })
  for (const warning of warnings) warn(warning)
  const server = await EmbeddedServer.start({
    ...options,
    logger: consoleLogger('warn'),
    ...verboseLogger(command),
  })
  const address = readServerAddress(folder)
  if (address !== undefined) saveSettings(folder, settings, address)
  say(`Listening on ${server.connectString}, with its data in ${folder}. Ctrl-C ends it.`)
  tellOpenness(address ?? {})
  await Promise.race([aborted(signal), server.closed])
  await server.close()
}

/** In a container, the folder often belongs to another user. That is harmless, so this function only warns. */
function warnOfOthers(folder: string): void {
  try {
    checkOwnership(folder)
  } catch (error) {
    if (error instanceof UsageError) warn(error.message)
  }
}
