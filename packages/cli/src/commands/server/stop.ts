import { Command } from 'commander'
import { findOwnServer, stopServer } from '@conclave/launcher'
import { interruptSignal } from '../../interrupt.ts'
import { say } from '../../terminal/output.ts'
import { folderOf } from './options.ts'

/** `conclave server stop`: ends the server of a folder, whoever started it. */
export function stopCommand(): Command {
  return new Command('stop')
    .description('stop the server and wait for it to exit')
    .addHelpText('after', '\nExample:\n  $ conclave server stop --data-dir ./zookeeper')
    .action((_options: object, command: Command) => stop(command))
}

async function stop(command: Command): Promise<void> {
  const signal = interruptSignal()
  const folder = await folderOf(command)
  const found = await findOwnServer(folder)
  // As with `zkServer.sh`, this is not a failure.
  if (found === undefined) return say(`No server runs on ${folder}.`)
  await stopServer(found, signal)
  say(`Stopped process ${found.identity.pid}, which served ${folder}.`)
}
