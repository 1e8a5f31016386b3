import type { TaskEvent } from '@conclave/cluster'
import { forTerminal } from '@conclave/core'
import { count } from '@conclave/host/base/wording'

/** Formats a task event, with one output line for each line of its text. */
export function describeEvent(event: TaskEvent, by: 'task' | 'attempt' = 'task'): string {
  if (event.type === 'dropped') return `(${count(event.count, 'event')} of ${event.workerId} are missing)`
  const text = event.type === 'progress' ? `progress ${JSON.stringify(event.value)}` : event.text
  const prefix = `${by} ${by === 'task' ? event.index : event.attempt}: `
  return forTerminal(text.replaceAll('\r\n', '\n')).replaceAll(/^/gm, prefix)
}
