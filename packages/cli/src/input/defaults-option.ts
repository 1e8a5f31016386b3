// The flag `--defaults` of `up` and `config watch`. `default-flags.ts` has its table.

import { parseArgs } from 'node:util'
import { Option } from 'commander'
import { checkedDefaultsVersion, DEFAULTS_VERSIONS } from '@conclave/host/defaults/versions'
import { defaultValuesOf } from './default-flags.ts'

export function defaultsOption(): Option {
  return new Option(
    '--defaults <version>',
    `use the recommended settings of this version, such as ${DEFAULTS_VERSIONS.at(-1)}; other flags override them`,
  ).argParser(text => checkedDefaultsVersion(text, '--defaults'))
}

/** Whether these flags of `up` give a program `--rollback`. The start needs to know that before the flags are parsed. */
export function asksForRollback(flags: readonly string[]): boolean {
  const explicit = flags.findLast(flag => /^--(no-)?rollback$/.test(flag))
  if (explicit !== undefined) return explicit === '--rollback'
  const { values } = parseArgs({ args: [...flags], options: { defaults: { type: 'string' } }, strict: false })
  const version = DEFAULTS_VERSIONS.find(each => each === values.defaults)
  return defaultValuesOf(version, { program: true }).rollback === true
}
