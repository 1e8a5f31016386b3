import { expandHome } from '@conclave/core'
import type { Command } from 'commander'

/** Expands `~` in each option whose value is a file or a folder. */
export function expandHomeInOptions(command: Command): void {
  for (const option of command.options.filter(({ flags }) => /<(file|folder)\b/.test(flags))) {
    const parse = option.parseArg?.bind(option) ?? ((path: string): unknown => path)
    option.argParser((path: string, earlier: unknown) => parse(expandHome(path), earlier))
  }
}
