import type { QueuedTaskState, StepInfo } from '@conclave/cluster'
import { duration } from '@conclave/host/base/wording'
import { jsonLine } from '../../terminal/output.ts'
import { joinShown, shown, type Shown, type Tone } from '../../terminal/shown.ts'
import { sizeOf } from '../../terminal/size.ts'

export { timeOf } from '../../terminal/output.ts'

/** `--json` has the whole value. */
const MAX_CELL_CHARS = 100

export type Field = readonly [label: string, value: Shown | string | undefined]

const TONES: Readonly<Partial<Record<QueuedTaskState | StepInfo['state'], Tone>>> = {
  succeeded: 'good',
  running: 'news',
  cancelled: 'warning',
  failed: 'bad',
  dead: 'bad',
}

export function toneOf(state: QueuedTaskState | StepInfo['state']): Tone | undefined {
  return TONES[state]
}

/** One line for each field that has a value. */
export function formatFields(fields: readonly Field[]): Shown {
  const width = Math.max(...fields.map(([label]) => label.length))
  const lines = fields.flatMap(([label, value]) =>
    value === undefined ? [] : shown`${label.padEnd(width)}  ${value}`,
  )
  return joinShown(lines, '\n')
}

export function cut(text: string, maxChars: number = MAX_CELL_CHARS): string {
  return text.length <= maxChars ? text : `${text.slice(0, maxChars - 1).replace(/\p{Cs}$/u, '')}…`
}

/** The leader knows only the `bytes` of a large value. */
export function briefValue(value: unknown, maxChars?: number, bytes?: number): string {
  if (bytes !== undefined) return `(${sizeOf(bytes)})`
  return value === undefined ? '' : cut(jsonLine(value), maxChars)
}

/** Like `duration`, but it shows milliseconds below a second. */
export function exactDuration(ms: number): string {
  return ms < 1_000 ? `${Math.max(0, Math.round(ms))} ms` : duration(ms)
}
