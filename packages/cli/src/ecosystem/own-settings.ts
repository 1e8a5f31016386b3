// The key `conclave` of an app. Most of its keys are flags of `up`, and the parsers of those flags read their values.

import { messageOf } from '@conclave/core'
import type { Option } from 'commander'
import { checkedDefaultsVersion, type DefaultsVersion } from '@conclave/host/defaults/versions'
import type { ProgramValues } from '@conclave/host/daemon/plan/program-values'
import type { Fields } from './app-fields.ts'

const NAMES: readonly (keyof ProgramValues)[] = [
  'listen',
  'trustProxy',
  'maxPending',
  'maxConnections',
  'idleTimeout',
  'connectedPath',
  'port',
  'check',
  'checkInterval',
  'startTimeout',
  'freezeTimeout',
  'drainTimeout',
  'maxMemory',
  'overlap',
  'leaderTrial',
  'failOpen',
  'rollback',
]

/** These keys are true or false. Only `startOffline` is also a flag, which applies to all apps. */
const SWITCHES = ['startOffline', 'openStdin', 'preferDeployEnv'] as const
const DEFAULTS = 'defaults'
const OTHER_KEYS: readonly string[] = [...SWITCHES, DEFAULTS]

/** Throws `UsageError`. */
export function switchOf(app: Fields, name: (typeof SWITCHES)[number]): boolean | undefined {
  const value = valueOf(app, name)
  if (value === undefined || typeof value === 'boolean') return value
  throw app.error(`conclave.${name} must be true or false`)
}

/** Throws `UsageError`. */
export function defaultsVersionOf(app: Fields): DefaultsVersion | undefined {
  try {
    return checkedDefaultsVersion(valueOf(app, DEFAULTS), `conclave.${DEFAULTS}`)
  } catch (error) {
    throw app.error(messageOf(error))
  }
}

/** Reads the key `conclave` beside `apps`, which can only name the defaults of all apps. Throws `UsageError`. */
export function fileDefaultsVersionOf(top: Fields): DefaultsVersion | undefined {
  const other = entriesOf(top).find(({ name }) => name !== DEFAULTS)
  if (other !== undefined) throw top.error(`the key conclave.${other.key} belongs into an app`)
  return defaultsVersionOf(top)
}

/** Whether a flag of `up` belongs under the key `conclave`. */
export function isOwnSetting(option: Option): boolean {
  return NAMES.includes(option.attributeName() as keyof ProgramValues)
}

/** Throws `UsageError`, also for an unknown key, because ignoring a misspelt check would change what runs. */
export function ownSettingsOf(app: Fields, flags: readonly Option[]): Partial<ProgramValues> {
  const settings = entriesOf(app).flatMap(({ key, name, value }) => {
    if (OTHER_KEYS.includes(name)) return []
    const [flag, negation] = flags.filter(each => isOwnSetting(each) && each.attributeName() === name)
    if (flag === undefined)
      throw app.error(`conclave.${key} is unknown; the keys are ${[...NAMES, ...OTHER_KEYS].join(', ')}`)
    if (value === false && negation !== undefined) return [[name, value] as const]
    try {
      return value === null ? [] : [[name, parse(flag, value)] as const]
    } catch (error) {
      throw app.error(`conclave.${key} ${messageOf(error).replace(/^It /, '').replace(/\.$/, '')}`)
    }
  })
  return Object.fromEntries(settings)
}

function valueOf(app: Fields, name: string): unknown {
  return entriesOf(app).find(entry => entry.name === name)?.value ?? undefined
}

function entriesOf(app: Fields): readonly { key: string; name: string; value: unknown }[] {
  return Object.entries(app.record('conclave') ?? {}).map(([key, value]) => ({
    key,
    name: key.replace(/[-_](\w)/g, (_, letter: string) => letter.toUpperCase()),
    value,
  }))
}

function parse(flag: Option, value: unknown): unknown {
  if (!flag.required) {
    if (typeof value !== 'boolean') throw new Error('must be true or false')
    return value
  }
  const texts = flag.attributeName() === 'check' ? [value].flat() : [value]
  if (!texts.every(text => typeof text === 'string' || typeof text === 'number'))
    throw new Error('must be a string or a number')
  // A bare number means seconds in a flag, but milliseconds in the other keys of the file.
  if (/<(duration|size)>/.test(flag.flags) && !/[a-z]/i.test(String(value)))
    throw new Error(`needs a unit, as in '${flag.flags.includes('<size>') ? '512MB' : '30s'}'`)
  return texts.reduce<unknown>((earlier, text) => flag.parseArg!(String(text), earlier), [])
}
