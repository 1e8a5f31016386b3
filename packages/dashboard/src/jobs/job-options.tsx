import type { JobDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { duration, number } from '../frame/format.ts'

const NUMBERS: readonly (readonly [label: string, name: string, preset: string])[] = [
  ['Attempts', 'attempts', '3'],
  ['Backoff, ms', 'backoffMs', 'none'],
  ['Backoff limit, ms', 'maxBackoffMs', '1 hour'],
  ['Timeout, ms', 'timeoutMs', 'none'],
  ['Deadline, ms', 'deadlineMs', 'none'],
  ['Delay, ms', 'delayMs', '0'],
  ['Priority', 'priority', '0'],
  ['Concurrency', 'concurrency', 'no limit'],
  ['Tasks per second', 'rateMax', 'no limit'],
  ['Retention, ms', 'retentionMs', '1 hour'],
]

interface FieldProps {
  readonly label: string
  /** The name of the parameter in the API. */
  readonly name: string
  readonly placeholder?: string
  readonly defaultValue?: string
  readonly required?: boolean
}

export function Field({ label, ...input }: FieldProps): JSX.Element {
  return (
    <label>
      {label}
      <input class="field mono" {...input} />
    </label>
  )
}

/** The form fields for the options of a new job. */
export function JobOptionFields(): JSX.Element {
  return (
    <details>
      <summary>Options</summary>
      {NUMBERS.map(([label, name, preset]) => (
        <Field key={name} label={label} name={name} placeholder={preset} />
      ))}
      <Field label="Needs labels" name="needs" placeholder="none" />
      <label>
        Distribution
        <select class="field" name="distribution">
          <option value="">elected</option>
          <option>fixed-leader</option>
          <option>static</option>
        </select>
      </label>
    </details>
  )
}

/** The options that a job has, as entries of a description list. */
export function JobOptionFacts({ job }: { readonly job: JobDetails }): JSX.Element {
  const { backoff, rateLimit } = job
  const time = (ms: number | undefined): string | undefined => (ms === undefined ? undefined : duration(ms))
  const facts = Object.entries({
    Attempts: job.attempts,
    Backoff: time(backoff?.delayMs),
    'Backoff limit': time(backoff?.maxDelayMs),
    Timeout: time(job.timeoutMs),
    Deadline: time(job.deadlineMs),
    Delay: time(job.delayMs),
    Priority: job.priority,
    Concurrency: job.concurrency,
    'Rate limit': rateLimit && `${number(rateLimit.max)} in ${duration(rateLimit.durationMs)}`,
    Retention: job.parentId === undefined ? time(job.retentionMs) : 'until its task has an outcome',
    'Needs labels': job.needs?.join(', '),
    Distribution: job.distribution,
  }).filter(([, value]) => value !== undefined)
  return (
    <>
      {facts.map(([name, value]) => (
        <>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </>
      ))}
    </>
  )
}
