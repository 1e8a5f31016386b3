import { forShell } from '@conclave/core'
import { Command } from 'commander'
import { interruptSignal } from '../../interrupt.ts'
import { say } from '../../terminal/output.ts'
import { addConfigOptions, noConfig, withConfig, type ConfigValues } from './options.ts'

/** `conclave config delete`: deletes the value. */
export function deleteCommand(): Command {
  return addConfigOptions(new Command('delete'))
    .description('delete a configuration, but keep its history')
    .action(async (name: string, options: ConfigValues, command: Command) => {
      await withConfig(name, options, command, async config => {
        if ((await config.get()) === null) throw noConfig(name)
        await config.delete({ signal: interruptSignal() })
        say(`${name} is deleted. 'conclave config rollback ${forShell(name)}' restores it.`)
      })
    })
}
