import { Command } from 'commander'
import { addServerOptions } from './options.ts'
import { restartCommand } from './restart.ts'
import { serve, startForegroundCommand } from './start-foreground.ts'
import { startCommand } from './start.ts'
import { statusCommand } from './status.ts'
import { stopCommand } from './stop.ts'

/** `conclave server`: the embedded ZooKeeper server in the foreground. The subcommands are those of `zkServer.sh`. */
export function serverCommand(): Command {
  return addServerOptions(new Command('server'))
    .description('run the embedded ZooKeeper server until Ctrl-C, or in the background')
    .action((_options: object, command: Command) => serve(command))
    .addCommand(startForegroundCommand())
    .addCommand(startCommand())
    .addCommand(stopCommand())
    .addCommand(restartCommand())
    .addCommand(statusCommand())
    .addHelpText(
      'after',
      `
Examples:
  $ conclave server --data-dir ./zookeeper --port 2181
  $ conclave server start --config zoo.cfg
  $ conclave server status --config zoo.cfg`,
    )
}
