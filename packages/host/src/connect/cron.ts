import { checkOptions, messageOf, UsageError, type OptionNames } from '@conclave/core'
import type { ScheduleTimes } from '@conclave/recipes'
import { Cron } from 'croner'

export interface CronOptions {
  /** A name of the IANA database, such as `Europe/Berlin`. Default: the time zone of the machine. */
  readonly timeZone?: string | undefined
  /** A cluster has stored the expression, so it goes on even with a `?` that is refused in a new one. Default: `false`. */
  readonly isStored?: boolean | undefined
}

const FIELDS = ['second', 'minute', 'hour', 'day of the month', 'month', 'day of the week', 'year']

const OPTIONS: OptionNames<CronOptions> = { timeZone: true, isStored: true }

/**
 * The times of a cron expression, such as `0 3 * * *` for 3:00 every day. With six fields, the first is the second.
 * When clocks go forward, a skipped time fires directly after the gap. When clocks go back, a fixed time fires once.
 * Throws `UsageError` for an invalid expression, and for an expression that never fires.
 *
 * @example
 * const nightly = cron('0 3 * * *', { timeZone: 'Europe/Berlin' })
 */
export function cron(expression: string, options: CronOptions = {}): ScheduleTimes {
  checkOptions('cron', options, OPTIONS)
  const { timeZone, isStored = false } = options
  if (!isStored) checkQuestionMarks(expression)
  if (!isStored && timeZone === '')
    throw new UsageError('the time zone is empty: use a name such as Europe/Berlin')
  let times: Cron
  let first: Date | null
  try {
    times = new Cron(expression, { paused: true, ...(timeZone === undefined ? {} : { timezone: timeZone }) })
    first = times.nextRun()
  } catch (error) {
    if (timeZone !== undefined && !isTimeZone(timeZone)) {
      throw new UsageError(`'${timeZone}' is no time zone: use a name such as Europe/Berlin`, error)
    }
    const reason = messageOf(error).replace(/^\w+: /, '')
    throw new UsageError(`'${expression}' is no cron expression: ${reason}`, error)
  }
  if (first === null) throw new UsageError(`the time '${expression}' never comes`)
  return { next: afterMs => times.nextRun(new Date(afterMs))?.getTime() }
}

/** `?` means any day. In another field, it shows an expression of AWS, whose six fields end with the year. */
function checkQuestionMarks(expression: string): void {
  const fields = expression.trim().split(/\s+/)
  const names = fields.length === 5 ? FIELDS.slice(1) : FIELDS
  const name = names.find((each, i) => fields[i]?.includes('?') === true && !each.startsWith('day'))
  if (name === undefined) return
  const advice =
    fields.length === 6 ? ' (of six fields, the first is the second: leave out the year of AWS)' : ''
  throw new UsageError(`'${expression}' is no cron expression: ? is no ${name}${advice}`)
}

function isTimeZone(name: string): boolean {
  try {
    new Intl.DateTimeFormat('en', { timeZone: name }).format()
    return true
  } catch {
    return false
  }
}
