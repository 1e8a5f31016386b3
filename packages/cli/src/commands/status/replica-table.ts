import { forOneLine } from '@conclave/core'
import { count, duration } from '@conclave/host/base/wording'
import type { Shown } from '../../terminal/shown.ts'
import { formatTable, widthOf, type Column } from '../../terminal/table.ts'
import { wrap } from '../../terminal/wrap.ts'
import type { ReplicaRow } from './replica-rows.ts'

/** A larger fleet gets a summary, so that the verdict stays on the screen. */
export const MAX_ROWS = 20
/** In a large fleet, a replica with such a recent crash gets a row before the healthy replicas. */
const RECENT_CRASH_MS = 3_600_000
const GAP_WIDTH = 2

interface FlexibleColumn extends Column<ReplicaRow> {
  /** The column may shrink to this width. Default: it does not shrink. */
  readonly minWidth?: number
}

const COLUMNS: readonly FlexibleColumn[] = [
  { title: 'REPLICA', text: ({ name }) => name, minWidth: 16 },
  { title: 'STATE', text: ({ state }) => state, tone: ({ tone }) => tone },
  { title: 'ROLE', text: ({ role }) => role, minWidth: 9 },
  { title: 'SHARDS', isNumber: true, text: ({ shards = '' }) => String(shards) },
  { title: 'RELEASE', text: ({ release = '' }) => release, minWidth: 7 },
  { title: 'PORT', isNumber: true, text: ({ port = '' }) => String(port) },
  { title: 'UP', isNumber: true, text: ({ uptimeMs }) => (uptimeMs === undefined ? '' : roughly(uptimeMs)) },
  { title: 'RESTARTS', isNumber: true, text: ({ restarts = '' }) => String(restarts) },
  {
    title: 'CRASHED',
    isNumber: true,
    text: ({ crashedAgoMs }) => (crashedAgoMs === undefined ? '' : `${roughly(crashedAgoMs)} ago`),
  },
  {
    title: 'MEMORY',
    isNumber: true,
    text: ({ memoryBytes }) => (memoryBytes === undefined ? '' : `${Math.round(memoryBytes / 2 ** 20)} MB`),
  },
]

/** Formats the table without its empty columns. A large fleet shows the rows that matter most, and counts the others. */
export function replicaTable(rows: readonly ReplicaRow[], maxWidth: number): readonly (Shown | string)[] {
  if (rows.length === 0) return []
  const chosen = new Set(rows.toSorted((a, b) => rankOf(a) - rankOf(b)).slice(0, MAX_ROWS))
  const listed = rows.filter(row => chosen.has(row))
  const columns = COLUMNS.filter(({ text }) => listed.some(row => text(row) !== ''))
  if (!listed.some(({ isReplica }) => isReplica)) columns[0] = { ...columns[0]!, title: 'NODE' }
  const others = rows.filter(row => !chosen.has(row))
  return [
    formatTable(shrink(columns, listed, maxWidth), listed, { maxWidth }),
    ...(others.length === 0 ? [] : wrap('', summarise(others), maxWidth)),
  ]
}

function rankOf({ tone, isLeading, crashedAgoMs = Infinity }: ReplicaRow): number {
  return [tone === 'bad', tone !== 'good', isLeading, crashedAgoMs < RECENT_CRASH_MS, true].indexOf(true)
}

function summarise(rows: readonly ReplicaRow[]): string {
  const states = [...new Set(rows.map(({ state }) => state))].map(
    state => `${rows.filter(row => row.state === state).length} ${state}`,
  )
  const hosts = count(new Set(rows.map(({ host }) => host)).size, 'host')
  return `and ${rows.length} more on ${hosts}: ${states.join(', ')}; 'conclave nodes' lists all`
}

/** Takes one cell at a time from the column that is furthest above its minimum, until the table fits. */
function shrink(
  columns: readonly FlexibleColumn[],
  rows: readonly ReplicaRow[],
  maxWidth: number,
): readonly Column<ReplicaRow>[] {
  const widths = columns.map(({ title, text }) =>
    Math.max(title.length, ...rows.map(row => widthOf(text(row)))),
  )
  for (
    let excess = widths.reduce((sum, width) => sum + width + GAP_WIDTH, -GAP_WIDTH) - maxWidth;
    excess > 0;
    excess--
  ) {
    const spare = columns.map(({ minWidth = Infinity }, i) => widths[i]! - minWidth)
    const most = Math.max(...spare)
    if (most <= 0) break
    widths[spare.lastIndexOf(most)]!--
  }
  return columns.map((column, i) => ({ ...column, text: row => shorten(column.text(row), widths[i]!) }))
}

/** Removes the middle of a text, because names of hosts and releases often differ only at their end. */
function shorten(text: string, maxWidth: number): string {
  if (widthOf(text) <= maxWidth) return text
  const characters = Array.from(forOneLine(text))
  for (let kept = maxWidth - 1; ; kept--) {
    const tail = Math.floor(kept / 3)
    const short = [
      ...characters.slice(0, kept - tail),
      '…',
      ...characters.slice(characters.length - tail),
    ].join('')
    if (widthOf(short) <= maxWidth) return short
  }
}

/** Formats a duration in its largest unit: `3 min`. */
export function roughly(durationMs: number): string {
  return duration(durationMs).split(' ', 2).join(' ')
}
