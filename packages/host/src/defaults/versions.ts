import { inspect } from 'node:util'
import { UsageError } from '@conclave/core'

/** The versions of the defaults, oldest first. Only a release that changes a default adds its version. */
export const DEFAULTS_VERSIONS = ['0.10'] as const

/** A value of the option `defaults`. Later releases add versions. */
export type DefaultsVersion = (typeof DEFAULTS_VERSIONS)[number]

/** Returns `value` as a version, or `undefined` for none. `place` names the option, flag or key. Throws `UsageError`. */
export function checkedDefaultsVersion(value: unknown, place = 'defaults'): DefaultsVersion | undefined {
  if (value === undefined) return undefined
  const version = DEFAULTS_VERSIONS.find(known => known === value)
  if (version !== undefined) return version
  // JavaScript, JSON and YAML all read an unquoted 0.10 as the number 0.1.
  const unquoted = DEFAULTS_VERSIONS.find(known => Number(known) === value)
  if (unquoted !== undefined)
    throw new UsageError(
      `${place} is the number ${inspect(value)}; write the version in quotes, as "${unquoted}"`,
    )
  const shown = inspect(value, { depth: 0, breakLength: Infinity, maxStringLength: 40 })
  const known = DEFAULTS_VERSIONS.map(each => `'${each}'`).join(' and ')
  throw new UsageError(`${place} is ${shown}, but this release of Conclave has only the defaults of ${known}`)
}

/** Whether `version` has a default that came with `since`. Each version keeps the defaults of the earlier versions. */
export function includesDefaultsOf(version: DefaultsVersion | undefined, since: DefaultsVersion): boolean {
  return version !== undefined && DEFAULTS_VERSIONS.indexOf(version) >= DEFAULTS_VERSIONS.indexOf(since)
}
