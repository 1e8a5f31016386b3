import type { ScheduleTimes } from '@conclave/recipes'
import type { CronParser, StoredSchedule } from './schedule-record.ts'

const MAX_EXPRESSIONS = 1_000
/**
 * How many answers are cached for each expression. A plan asks for the time before the present, and for the
 * time after it.
 */
const MAX_ANSWERS = 4

export type TimesOf = (schedule: Pick<StoredSchedule, 'times' | 'timeZone'>) => ScheduleTimes

/**
 * Adds a cache to the parser. A step of a cron expression in a time zone is slow, and thousands of schedules
 * often share one expression.
 */
export function rememberTimes(parse: CronParser): TimesOf {
  const known = new Map<string, ScheduleTimes>()
  return ({ times, timeZone }) => {
    const key = `${timeZone} ${times}`
    let found = known.get(key)
    if (found === undefined) {
      if (known.size === MAX_EXPRESSIONS) known.clear()
      known.set(key, (found = rememberAnswers(parse(times, { timeZone, isStored: true }))))
    }
    return found
  }
}

function rememberAnswers(times: ScheduleTimes): ScheduleTimes {
  let answers: readonly { readonly afterMs: number; readonly nextMs: number | undefined }[] = []
  return {
    next(afterMs) {
      const answer = answers.find(each => each.afterMs <= afterMs && afterMs < (each.nextMs ?? Infinity))
      if (answer !== undefined) return answer.nextMs
      const nextMs = times.next(afterMs)
      answers = [{ afterMs, nextMs }, ...answers].slice(0, MAX_ANSWERS)
      return nextMs
    },
  }
}
