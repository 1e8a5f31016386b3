// The key `conclave` of an app. Its keys are flags of `up`, except `openStdin`, and the parsers of those flags read their values.

import { messageOf } from '@conclave/core'
import type { Option } from 'commander'
import type { ProgramValues } from '../input/program-values.ts'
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

const OPEN_STDIN = 'openStdin'

/** pm2 never ends an app's standard input. Here that is an option, because an app that reads its whole input would hang. */
export function hasOpenInput(app: Fields): boolean {
  const value = entriesOf(app).find(({ name }) => name === OPEN_STDIN)?.value ?? false
  if (typeof value !== 'boolean') throw app.error(`conclave.${OPEN_STDIN} must be true or false`)
  return value
}

/** Whether a flag of `up` belongs under the key `conclave`. */
export function isOwnSetting(option: Option): boolean {
  return NAMES.includes(option.attributeName() as keyof ProgramValues)
}

/** Throws `UsageError`, also for an unknown key, because ignoring a misspelt check would change what runs. */
export function ownSettingsOf(app: Fields, flags: readonly Option[]): Partial<ProgramValues> {
  const settings = entriesOf(app).flatMap(({ key, name, value }) => {
    if (name === OPEN_STDIN) return []
    const flag = flags.find(each => isOwnSetting(each) && each.attributeName() === name)
    if (flag === undefined)
      throw app.error(`conclave.${key} is unknown; the keys are ${[...NAMES, OPEN_STDIN].join(', ')}`)
    try {
      return value === null ? [] : [[name, parse(flag, value)] as const]
    } catch (error) {
      throw app.error(`conclave.${key} ${messageOf(error).replace(/^It /, '').replace(/\.$/, '')}`)
    }
  })
  return Object.fromEntries(settings)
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
