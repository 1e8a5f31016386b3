import type { Command } from 'commander'
import { variable } from '@conclave/host/base/settings'

/** Removes the quotes around the variables of all options, also for the programs that a command starts. */
export function unquoteVariables(commands: readonly Command[]): void {
  for (const name of commands.flatMap(variablesOf)) {
    const value = variable(name)
    if (value !== undefined) process.env[name] = value
  }
}

export function variablesOf(command: Command): string[] {
  return command.options.flatMap(({ envVar }) => envVar ?? [])
}
