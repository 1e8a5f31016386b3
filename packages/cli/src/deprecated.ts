// The flags that only scripts for earlier releases need. See docs/reference/deprecated.md.

import { Option, type Command } from 'commander'

/** The command, its deprecated flag, and the flag that replaces it. */
const RENAMED_FLAGS = [['run', '--max-attempts <count>', '--attempts']] as const

/** Adds the deprecated flags as aliases, which the help does not show. */
export function addDeprecatedFlags(program: Command): void {
  for (const [name, flags, replacement] of RENAMED_FLAGS) {
    const command = program.commands.find(each => each.name() === name)!
    const current = command.options.find(option => option.long === replacement)!
    const alias = new Option(flags).hideHelp().argParser(current.parseArg!)
    command.addOption(alias).on(`option:${alias.name()}`, text => {
      command.setOptionValueWithSource(current.attributeName(), current.parseArg!(text, undefined), 'cli')
    })
  }
}
