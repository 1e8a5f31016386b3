// The key `conclave` of an app. Most of its keys are flags of `up`, and the parsers of those flags read their values.

import { checkRetired, isRetired, messageOf } from '@conclave/core'
import type { Option } from 'commander'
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

/** Unlike the other keys, this key has a flag that applies to all apps of a file. */
const START_OFFLINE = 'startOffline'

/** Throws `UsageError`. */
export function startOfflineOf(app: Fields): boolean | undefined {
  const value = valueOf(app, START_OFFLINE)
  if (value === undefined || typeof value === 'boolean') return value
  throw app.error(`conclave.${START_OFFLINE} must be true or false`)
}

/** Throws `UsageError` for a setting under the key `conclave` beside `apps`. */
export function checkFileSettings(top: Fields): void {
  for (const { key, name } of entriesOf(top)) {
    if (!isRetired('app', name)) throw top.error(`the key conclave.${key} belongs into an app`)
    checkRetiredKey(top, name)
  }
}

function checkRetiredKey(fields: Fields, name: string): void {
  try {
    checkRetired(name, valueOf(fields, name), `conclave.${name}`)
  } catch (error) {
    throw fields.error(messageOf(error))
  }
}

/** Whether a flag of `up` belongs under the key `conclave`. */
export function isOwnSetting(option: Option): boolean {
  return NAMES.includes(option.attributeName() as keyof ProgramValues)
}

/** Throws `UsageError`, also for an unknown key, because ignoring a misspelt check would change what runs. */
export function ownSettingsOf(app: Fields, flags: readonly Option[]): Partial<ProgramValues> {
  const settings = entriesOf(app).flatMap(({ key, name, value }) => {
    if (name === START_OFFLINE) return []
    if (isRetired('app', name)) {
      checkRetiredKey(app, name)
      return []
    }
    const [flag, negation] = flags.filter(each => isOwnSetting(each) && each.attributeName() === name)
    if (flag === undefined)
      throw app.error(`conclave.${key} is unknown; the keys are ${[...NAMES, START_OFFLINE].join(', ')}`)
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
