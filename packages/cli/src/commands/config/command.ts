import { Command } from 'commander'
import { deleteCommand } from './delete.ts'
import { editCommand } from './edit.ts'
import { getCommand } from './get.ts'
import { historyCommand } from './history.ts'
import { listCommand } from './list.ts'
import { rollbackCommand } from './rollback.ts'
import { setCommand } from './set.ts'
import { watchCommand } from './watch.ts'

/** `conclave config`: the values that `Config` of `@conclave/recipes` shares, for people and shell scripts. */
export function configCommand(): Command {
  return new Command('config')
    .description('read and change shared configuration')
    .addCommand(listCommand())
    .addCommand(getCommand())
    .addCommand(setCommand())
    .addCommand(editCommand())
    .addCommand(historyCommand())
    .addCommand(rollbackCommand())
    .addCommand(deleteCommand())
    .addCommand(watchCommand())
    .addHelpText(
      'after',
      `
Examples:
  $ conclave config set app/limits maxUsers=200
  $ conclave config get app/limits maxUsers
  $ conclave config edit app/limits
  $ conclave config watch app/limits -- ./reload.sh`,
    )
}
