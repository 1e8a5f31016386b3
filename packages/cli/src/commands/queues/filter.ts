import type { TaskFilter } from '@conclave/cluster'
import { parseDay, parseDuration, parseList, parseTime, UsageError } from '@conclave/core'
import { InvalidArgumentError, Option, type Command } from 'commander'

/** The values of `addFilterOptions`. */
export type FilterValues = Omit<TaskFilter, 'state' | 'matchOwnIds'> & { readonly skipOwnIds?: true }

/** Adds the flags that choose tasks of a queue. */
export function addFilterOptions(command: Command): Command {
  const options = [
    ['--task <name>', 'only tasks with this name', text],
    ['--key <key>', 'only tasks with this key, order key or custom ID', text],
    [
      '--since <time>',
      'only tasks that finished (if unfinished, were added) since this time: 2030-01-31, 2030-01-31T09:00, or 2h for two hours ago',
      pastTime,
    ],
    ['--until <time>', 'only tasks that finished (if unfinished, were added) before this time', pastTime],
    ['--error <text>', "only tasks with this text in any attempt's error", text],
    ['--error-pattern <pattern>', "only tasks in this group listed by 'conclave queues errors'", text],
  ] as const
  for (const [flags, description, parse] of options)
    command.addOption(new Option(flags, description).argParser<string | number>(parse))
  return command.option('--skip-own-ids', 'with --key: match only keys and order keys')
}

/** Takes one state, or several with commas between them. */
export function stateOption(description: string, states: readonly string[]): Option {
  return new Option('--state <state>', `${description}; separate several with commas`)
    .choices(states)
    .argParser(text => {
      const given = parseList(text)
      if (given.length > 0 && given.every(state => states.includes(state)))
        return given.length === 1 ? given[0] : given
      throw new InvalidArgumentError(`Allowed choices are ${states.join(', ')}.`)
    })
}

export function filterOf({
  task,
  key,
  skipOwnIds,
  since,
  until,
  error,
  errorPattern,
}: FilterValues): TaskFilter {
  if (skipOwnIds && key === undefined) throw new UsageError('--skip-own-ids needs --key')
  return { task, key, matchOwnIds: skipOwnIds && false, since, until, error, errorPattern }
}

export function hasFilter(values: FilterValues): boolean {
  return Object.values(filterOf(values)).some(value => value !== undefined)
}

function text(value: string): string {
  if (value !== '') return value
  throw new InvalidArgumentError('It must not be empty.')
}

/** A bare number could be a year, seconds ago, or a time since 1970. */
function pastTime(value: string): number {
  const agoMs = /[a-z]/i.test(value) ? parseDuration(value, 's') : undefined
  const atMs =
    agoMs === undefined
      ? (parseDay(value, 'local') ?? parseTime(value, 'local'))
      : Math.max(0, Math.floor(Date.now() - agoMs))
  if (atMs !== undefined) return atMs
  throw new InvalidArgumentError(
    'It must be a time such as 2030-01-31 or 2030-01-31T09:00, or a duration ago such as 30m or 2h.',
  )
}
