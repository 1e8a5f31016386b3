import type { HistoryDetails, QueuedTaskDetails } from '@conclave/gateway'
import { count } from '@conclave/host/base/wording'
import { headlineOf } from '../../terminal/describe-error.ts'
import { joinShown, type Shown, type Tone } from '../../terminal/shown.ts'
import { formatTable, type Column } from '../../terminal/table.ts'
import { briefValue, cut, exactDuration, timeOf } from './text.ts'

const TONES: Readonly<Partial<Record<string, Tone>>> = {
  succeeded: 'good',
  interrupted: 'warning',
  failed: 'bad',
  lost: 'bad',
}

const ACTIONS = { cancel: 'cancelled', retry: 'retried', change: 'changed', restart: 'restarted' } as const

interface Row {
  readonly atMs?: number | undefined
  readonly tookMs?: number | undefined
  readonly what: string
  readonly tone?: Tone | undefined
  readonly who?: string | undefined
  readonly code?: string | undefined
  readonly detail?: string | undefined
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'TIME', text: ({ atMs }) => (atMs === undefined ? '' : timeOf(atMs)) },
  {
    title: 'TOOK',
    isNumber: true,
    text: ({ tookMs }) => (tookMs === undefined ? '' : exactDuration(tookMs)),
  },
  { title: 'HISTORY', text: ({ what }) => what, tone: ({ tone }) => tone },
  { title: 'BY', text: ({ who = '' }) => cut(who) },
  { title: 'CODE', text: ({ code = '' }) => cut(code) },
  { title: 'DETAIL', text: ({ detail = '' }) => cut(detail) },
]

/** The attempts at a task, and what people have done to it. Returns `undefined` if the task has only succeeded at once. */
export function describeHistory({ id, history }: QueuedTaskDetails): Shown | undefined {
  if (history.every(entry => entry.type === 'attempt' && entry.startedAtMs === undefined && !entry.error))
    return undefined
  const lines = history.reduce((sum, entry) => sum + (entry.type === 'attempt' ? entry.logs.length : 0), 0)
  const hint =
    lines === 0 ? [] : [`'conclave queues logs ${id}' prints ${count(lines, 'line')} of these attempts.`]
  return joinShown([formatTable(COLUMNS, history.map(rowOf)), ...hint], '\n')
}

function rowOf(entry: HistoryDetails): Row {
  if (entry.type === 'omitted') return { what: `(${entry.count.toLocaleString('en')} more)` }
  if (entry.type === 'action')
    return {
      atMs: entry.atMs,
      what: ACTIONS[entry.action],
      tone: 'warning',
      who: entry.by,
      detail: entry.detail,
    }
  const { attempt, state, startedAtMs, endedAtMs, error, progress } = entry
  const outcome = entry.isInterrupted === true ? 'interrupted' : state
  const details = [error && headlineOf(error), progress !== undefined && `progress ${briefValue(progress)}`]
  return {
    atMs: startedAtMs ?? endedAtMs,
    tookMs: startedAtMs === undefined || endedAtMs === undefined ? undefined : endedAtMs - startedAtMs,
    what: `attempt ${attempt} ${outcome}`,
    tone: TONES[outcome],
    who: entry.workerId,
    code: entry.codeVersion,
    detail: details.filter(Boolean).join('; '),
  }
}
