import type { TaskError } from '@conclave/cluster'
import { oneLine } from '@conclave/host/base/wording'
import { jsonLine } from './output.ts'

/** The name and the message of what a task threw. */
export function headlineOf({ name, message }: TaskError): string {
  return message === '' ? name : `${name}: ${oneLine(message)}`
}

/** The indented lines below the headline: the error's code, its fields and its causes. */
export function detailsOf({ code, fields, cause, errors = [] }: TaskError): string[] {
  const below = (label: string, part: TaskError): string[] => [
    `${label} ${headlineOf(part)}`,
    ...detailsOf(part),
  ]
  return [
    ...(code === undefined ? [] : [`code ${oneLine(String(code))}`]),
    ...(Object.keys(fields ?? {}).length === 0 ? [] : [`fields ${jsonLine(fields)}`]),
    ...errors.flatMap(part => below('includes', part)),
    ...(cause === undefined ? [] : below('caused by', cause)),
  ].map(line => `  ${line}`)
}
