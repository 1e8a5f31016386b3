import type { NewQueuedTask } from '@conclave/cluster'
import { isRecord, UsageError } from '@conclave/core'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { addListOptions, collectInputs, type InputValues } from '../../input/inputs.ts'
import {
  addAttemptOptions,
  adderOf,
  needsOption,
  priority,
  taskOptionsOf,
  type TaskValues,
} from '../../input/job-values.ts'
import { parseInput } from '../../input/json-option.ts'
import { repeatable } from '../../input/options.ts'
import { expiry, longDuration, time, wholeNumber } from '../../input/quantities.ts'
import { retention } from './configure.ts'

const KEYS = {
  id: ['--id', 'a custom ID; the add is skipped while a task or outcome with this ID exists'],
  orderKey: ['--order-key', 'tasks with the same order key run one at a time, in order'],
  key: [
    '--key',
    'the tenant or group that the task belongs to, for fair scheduling and per-key limits (default: the order key)',
  ],
  dedupKey: ['--dedup-key', 'skip the add if an unfinished task has this key'],
  debounceKey: ['--debounce-key', 'replace a waiting task with this key; use it with --delay'],
} as const

type KeyName = keyof typeof KEYS

const KEY_NAMES = Object.keys(KEYS) as KeyName[]

/** The options of `conclave queues add` that describe the tasks. */
export interface NewTaskValues
  extends TaskValues, InputValues, Readonly<Partial<Record<KeyName | `${KeyName}Field`, string>>> {
  readonly at?: number
  readonly expiresIn?: number
  readonly expiresAt?: number
  readonly dedupTime?: number
  readonly maxLosses?: number
  readonly retention?: number
  readonly deadLetterTime?: number
}

export function addNewTaskOptions(command: Command): Command {
  const add = adderOf(command)
  addListOptions(command.addOption(repeatable('-i, --input <json>', 'the task input').default([], 'none')))
  addAttemptOptions(command)
  add(
    '--max-losses <count>',
    'how many times the task can lose its worker without using an attempt (default: 0)',
    wholeNumber(0),
  )
  add('--delay <duration>', 'delay before the first attempt (default: 0)', text => longDuration(text))
  command.addOption(
    new Option('--at <time>', 'do not start before this time, such as 2030-01-31T09:00')
      .argParser(time)
      .conflicts('delay'),
  )
  add(
    '--expires-in <duration>',
    'expire this long after being added: the task fails instead of starting an attempt',
    expiry,
  )
  add('--expires-at <time>', 'expire at this time: the task fails instead of starting an attempt', time)
  add('--priority <number>', 'tasks with a higher number start first (default: 0)', priority)
  command.addOption(needsOption())
  for (const name of KEY_NAMES) {
    const [flag, description] = KEYS[name]
    if (name === 'id') add(`${flag} <id>`, description, ownId)
    else add(`${flag} <key>`, description, key)
    command.addOption(
      new Option(`${flag}-field <field>`, `take ${flag} from this field of each input`).conflicts(name),
    )
  }
  add(
    '--dedup-time <duration>',
    'deduplicate for at least this long after the task is added (default: 0)',
    text => longDuration(text),
  )
  add(
    '--retention <duration>',
    "how long to keep its outcome and ID; may be 0 (default: the queue's setting)",
    retention,
  )
  add(
    '--dead-letter-time <duration>',
    "how long to keep it as a dead letter; may be 0 (default: the queue's setting)",
    text => longDuration(text),
  )
  return command
}

/** Reads all inputs, so that a bad line adds nothing. Throws `UsageError`. */
export async function readNewTasks(
  task: string,
  values: NewTaskValues,
  signal: AbortSignal,
): Promise<NewQueuedTask[]> {
  const has = (name: KeyName): boolean => (values[name] ?? values[`${name}Field`]) !== undefined
  if (has('dedupKey') && has('debounceKey')) throw new UsageError('use either a dedup key or a debounce key')
  if (values.dedupTime !== undefined && !has('dedupKey'))
    throw new UsageError('--dedup-time needs a dedup key')
  const shared = {
    task,
    ...taskOptionsOf(values),
    at: values.at && new Date(values.at),
    expiresInMs: values.expiresIn,
    expiresAt: values.expiresAt === undefined ? undefined : new Date(values.expiresAt),
    dedupMs: values.dedupTime,
    maxLosses: values.maxLosses,
    retentionMs: values.retention,
    deadLetterMs: values.deadLetterTime,
  }
  const inputs = await inputsOf(values, signal)
  const merging = (['id', 'dedupKey', 'debounceKey'] as const).find(name => values[name] !== undefined)
  if (merging !== undefined && inputs.length > 1) {
    const [flag] = KEYS[merging]
    throw new UsageError(`with ${flag}, only one of the ${inputs.length} inputs would run: use ${flag}-field`)
  }
  const used = KEY_NAMES.filter(has)
  return inputs.map((input, index) => {
    const keys = used.map(
      name => [name, values[name] ?? keyIn(input, values[`${name}Field`]!, index)] as const,
    )
    return { ...shared, input, ...Object.fromEntries(keys) }
  })
}

async function inputsOf(values: NewTaskValues, signal: AbortSignal): Promise<readonly unknown[]> {
  if (values.input.length > 0) return values.input.map(parseInput)
  const inputs: unknown[] = []
  if (values.from !== undefined || !process.stdin.isTTY)
    for await (const input of (await collectInputs(values, signal)) ?? []) inputs.push(input)
  // A script that has forgotten --input must not succeed without a task.
  if (inputs.length === 0 && values.from === undefined)
    throw new UsageError(
      'there is no input: pass one with --input (such as null), or many with --from or a pipe',
    )
  return inputs
}

function keyIn(input: unknown, field: string, index: number): string {
  const value = isRecord(input) ? input[field] : undefined
  if (typeof value === 'number' || (typeof value === 'string' && value !== '')) return String(value)
  throw new UsageError(`input ${index + 1} has no text or number in its field '${field}'`)
}

function ownId(text: string): string {
  if (!/\p{Cc}/u.test(text)) return key(text)
  throw new InvalidArgumentError('It must not contain control characters.')
}

function key(text: string): string {
  if (text !== '') return text
  throw new InvalidArgumentError('It must not be empty.')
}
