import { UsageError } from '@conclave/core'
import type { Command } from 'commander'

/** Lets a command take the name of a program as `--name web`, or as pm2 does, without the flag. */
export function addProgramName(command: Command, description: string): Command {
  return command
    .argument('[program]', 'the same as --name')
    .option('--name <program>', description)
    .hook('preAction', () => {
      const [word] = command.args
      if (word === undefined) return
      if (/[./\\]/.test(word))
        throw new UsageError(`'${word}' is not the name of a program; 'conclave status' lists the names`)
      if ((command.getOptionValue('name') ?? word) !== word) throw new UsageError('name only one program')
      command.setOptionValueWithSource('name', word, 'cli')
    })
    .hook('preAction', async () => {
      const { checkProgramName } = await import('@conclave/cluster')
      checkProgramName(command.getOptionValue('name') as string | undefined)
    })
}
