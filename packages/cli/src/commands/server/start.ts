import { formatEndpoint } from '@conclave/core'
import { checkNoServer, checkSettings, serverFile, startServer, type StartSettings } from '@conclave/launcher'
import type { ServerAddress } from '@conclave/server'
import { Command } from 'commander'
import { interruptSignal } from '../../interrupt.ts'
import { say, warn } from '../../terminal/output.ts'
import { folderOf, logOption, settingsOf } from './options.ts'

/** `conclave server start`: the server as a process in the background. */
export function startCommand(): Command {
  return new Command('start')
    .description('start the server in the background, and wait until it is listening')
    .addOption(logOption())
    .addHelpText('after', '\nExample:\n  $ conclave server start --config zoo.cfg --log zookeeper.log')
    .action((_options: object, command: Command) => start(command))
}

async function start(command: Command): Promise<void> {
  const signal = interruptSignal()
  const folder = await folderOf(command)
  const settings = settingsOf(command)
  await checkNoServer(folder)
  for (const warning of await checkSettings(folder, settings)) warn(warning)
  tellStarted(folder, settings, await startServer(folder, settings, { signal, tell: say }))
}

/** Prints the process id, the address, the data folder and the log file. */
export function tellStarted(folder: string, { log }: StartSettings, address: ServerAddress): void {
  say(`Started process ${address.pid}, which listens on ${formatEndpoint(address)}.`)
  tellOpenness(address)
  say(`Its data is in ${folder}, its log in ${log ?? serverFile(folder, 'log')}.`)
}

/** Says who can connect. If the server requires TLS or authentication, its configuration decides. */
export function tellOpenness({ isSecure, needsAuthentication }: Partial<ServerAddress>): void {
  if (isSecure === true || needsAuthentication === true) return
  say(
    'As with Apache ZooKeeper, everybody who reaches this port can connect: only access lists protect the data.',
  )
}
