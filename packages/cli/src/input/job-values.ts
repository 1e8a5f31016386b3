import type { Distribution, RateLimit, SubmitOptions } from '@conclave/cluster'
import { UsageError } from '@conclave/core'
import { InvalidArgumentError, Option, type Command } from 'commander'
import { list, longDuration, positive, positiveDuration, rate, wholeNumber } from './quantities.ts'

const MAX_PRIORITY = 999_999_999

export const priority: (text: string) => number = wholeNumber(-MAX_PRIORITY, MAX_PRIORITY)

/** The options that the tasks of jobs and of queues share. */
export interface TaskValues {
  readonly attempts: number
  readonly backoff?: number
  readonly maxBackoff?: number
  readonly exactBackoff?: true
  readonly timeout?: number
  readonly delay?: number
  readonly priority?: number
  readonly needs: readonly string[]
}

/** The options of a job on the command line. */
export interface JobValues extends TaskValues {
  readonly deadline?: number
  readonly concurrency?: number
  readonly rate?: RateLimit
  readonly retention?: number
  readonly distribution?: Distribution
}

/** Returns a function that adds an option with a parser, and perhaps a default, to the command. */
export function adderOf(
  command: Command,
): <T>(flags: string, description: string, parse: (text: string) => T, preset?: T) => void {
  return (flags, description, parse, preset) => {
    const option = new Option(flags, description).argParser(parse)
    command.addOption(preset === undefined ? option : option.default(preset))
  }
}

export function addAttemptOptions(command: Command): void {
  const add = adderOf(command)
  add('--attempts <count>', 'maximum attempts for a task that throws', wholeNumber(1), 3)
  add(
    '--backoff <duration>',
    'the delay before the first retry, which doubles for each later retry (default: no delay)',
    positiveDuration,
  )
  add(
    '--max-backoff <duration>',
    'the maximum retry delay (default: 1h, or --backoff if longer)',
    positiveDuration,
  )
  command.option('--exact-backoff', 'disable jitter (default: wait 50 to 100 % of the delay)')
  add(
    '--timeout <duration>',
    'how long an attempt may run before it is aborted and retried (default: no limit)',
    positiveDuration,
  )
}

export function addJobOptions(command: Command): Command {
  const add = adderOf(command)
  addAttemptOptions(command)
  add('--deadline <duration>', 'fail all unfinished tasks after this time (default: never)', text =>
    positive(longDuration(text)),
  )
  add('--delay <duration>', "delay before the job's first task (default: 0)", text => longDuration(text))
  add('--priority <number>', 'jobs with a higher number run first (default: 0)', priority)
  add(
    '--concurrency <count>',
    'maximum number of tasks running at once across the cluster (default: no limit)',
    wholeNumber(1),
  )
  add(
    '--rate <count/period>',
    "rate limit for starting tasks, such as '10/s' or '100/5min' (default: no limit)",
    rate,
  )
  command.addOption(needsOption())
  add(
    '--retention <duration>',
    'how long the servers keep the finished job and its results (default: 1h)',
    text => longDuration(text),
  )
  return command.addOption(
    new Option(
      '--distribution <way>',
      "how tasks are assigned to workers (default: 'elected', which tolerates any node failure)",
    ).choices(['static', 'fixed-leader', 'elected'] satisfies Distribution[]),
  )
}

export function needsOption(): Option {
  return new Option(
    '--needs <labels>',
    "run only on nodes with all these labels, such as 'gpu,ssd'; may be repeated",
  )
    .default([], 'all nodes')
    .argParser((text: string, earlier: readonly string[]) => {
      // An unset variable in a script must not let the job run anywhere.
      if (list(text).length === 0) throw new InvalidArgumentError('It must name a label.')
      return list(text, earlier)
    })
}

export function taskOptionsOf(
  values: TaskValues,
): Pick<SubmitOptions, 'attempts' | 'backoff' | 'timeoutMs' | 'delayMs' | 'priority' | 'needs'> {
  const { attempts, backoff, timeout, delay, needs } = values
  if (backoff === undefined && values.maxBackoff !== undefined)
    throw new UsageError('--max-backoff limits the waits of --backoff, so add --backoff')
  if (backoff === undefined && values.exactBackoff) throw new UsageError('--exact-backoff needs --backoff')
  return {
    attempts,
    backoff:
      backoff === undefined
        ? undefined
        : { delayMs: backoff, maxDelayMs: values.maxBackoff, jitter: values.exactBackoff && false },
    timeoutMs: timeout,
    delayMs: delay,
    priority: values.priority,
    needs: needs.length === 0 ? undefined : needs,
  }
}

/** Returns the options for `Cluster.submit`. */
export function jobOptionsOf(values: JobValues): SubmitOptions {
  return {
    ...taskOptionsOf(values),
    deadlineMs: values.deadline,
    concurrency: values.concurrency,
    rateLimit: values.rate,
    retentionMs: values.retention,
    distribution: values.distribution,
  }
}
