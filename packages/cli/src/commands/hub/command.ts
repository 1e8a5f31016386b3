import { Command } from 'commander'
import { interruptSignal } from '../../interrupt.ts'
import { hubBootstrapCommand } from './bootstrap.ts'
import { hubInitCommand } from './init.ts'
import { hubJoinCommand, hubTokenCommand } from './join.ts'
import { hubKeyCommand } from './key.ts'
import { ACCESS_VARIABLE, addHubOptions, KEY_VARIABLE, type HubValues } from './options.ts'
import { hubRecoverCommand } from './recover.ts'
import { hubSecretsCommand } from './secrets.ts'

/** `conclave hub`: one process and one address for applications. */
export function hubCommand(): Command {
  return addHubOptions(new Command('hub'))
    .description('run a hub, which stores a cluster and serves applications on one port, until Ctrl-C')
    .addCommand(hubInitCommand())
    .addCommand(hubJoinCommand())
    .addCommand(hubTokenCommand())
    .addCommand(hubSecretsCommand())
    .addCommand(hubKeyCommand())
    .addCommand(hubBootstrapCommand())
    .addCommand(hubRecoverCommand())
    .addHelpText(
      'after',
      `
When first started in a terminal, the hub prints its connection URL. For containers, 'conclave hub init' generates
${KEY_VARIABLE} and ${ACCESS_VARIABLE} in advance.
For high availability, install three hubs with 'conclave hub init --peers' and 'conclave hub join'.

Example:
  $ conclave hub --data ./data --host 0.0.0.0 --backups /mnt/backups`,
    )
    .action(async (values: HubValues, command: Command) => {
      const signal = interruptSignal()
      await (await import('./serve.ts')).serveHub(values, command, signal)
    })
}
