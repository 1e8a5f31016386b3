import { Command } from 'commander'
import { interruptSignal } from '../../interrupt.ts'
import { hubInitCommand } from './init.ts'
import { hubKeyCommand } from './key.ts'
import { ACCESS_VARIABLE, addHubOptions, KEY_VARIABLE, type HubValues } from './options.ts'
import { hubRecoverCommand } from './recover.ts'
import { hubSecretsCommand } from './secrets.ts'

/** `conclave hub`: one process and one address for applications. */
export function hubCommand(): Command {
  return addHubOptions(new Command('hub'))
    .description('serve a cluster to applications on one port, with its data in one folder, until Ctrl-C')
    .addCommand(hubInitCommand())
    .addCommand(hubSecretsCommand())
    .addCommand(hubKeyCommand())
    .addCommand(hubRecoverCommand())
    .addHelpText(
      'after',
      `
The first start on a terminal shows the URL for applications. For a container, 'conclave hub init' makes
${KEY_VARIABLE} and ${ACCESS_VARIABLE} beforehand. Three hubs with --peers share CONCLAVE_HUB_SECRET.

Example:
  $ conclave hub --data ./data --host 0.0.0.0 --backups /mnt/backups`,
    )
    .action(async (values: HubValues, command: Command) => {
      const signal = interruptSignal()
      await (await import('./serve.ts')).serveHub(values, command, signal)
    })
}
