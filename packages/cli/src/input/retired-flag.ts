import { checkRetired } from '@conclave/core'
import { Option } from 'commander'

/** Installed units pass `--defaults 0.10`, which has no effect. */
export function retiredFlag(): Option {
  return new Option('--defaults <version>')
    .hideHelp()
    .argParser(text => checkRetired('defaults', text, '--defaults'))
}
