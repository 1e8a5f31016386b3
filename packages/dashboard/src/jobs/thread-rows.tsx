import type { NodeTasks, RecentTask } from '@conclave/gateway'
import type { JSX } from 'preact'
import { duration, number } from '../frame/format.ts'
import { useNames } from '../live/names.ts'
import { useRead } from '../live/use-read.ts'
import { MAX_ROWS, rowsOf, type TaskRows } from './task-rows.ts'

const SPAN_MS = 2_000
const ROW = 3

/** One row for each slot, and one bar for each task of the last two seconds. Slower tasks are darker. */
export function ThreadRows(): JSX.Element | null {
  const names = useNames()
  const { result: nodes } = useRead<readonly NodeTasks[]>('/recent-tasks', { everyMs: 1_000 })
  if (nodes === undefined || nodes.length === 0) return null
  const times = nodes.flatMap(({ tasks }) => tasks.map(({ runMs }) => runMs)).toSorted((a, b) => a - b)
  const [usualMs, longMs] = [
    times[Math.floor(times.length / 2)] ?? 0,
    times[Math.floor(times.length * 0.9)] ?? 0,
  ]
  const most = Math.max(1, ...nodes.map(({ endedTasks }) => endedTasks))
  return (
    <section aria-labelledby="h-threads">
      <div class="section-head">
        <h2 id="h-threads">Tasks in the last 2 seconds</h2>
        <span class="note">tasks since the start</span>
      </div>
      {nodes
        .map(node => ({ ...node, ...rowsOf(node) }))
        .map(({ nodeId, rows, bars, endedTasks }) => (
          <div key={nodeId} class="threads">
            <span class="mono">{names.short(nodeId)}</span>
            <svg
              class="weave"
              viewBox={`0 0 ${SPAN_MS} ${rows * ROW}`}
              style={{ height: `${Math.max(10, rows * ROW)}px` }}
              preserveAspectRatio="none"
              role="img"
              aria-label={`${bars.length} tasks`}
            >
              {[...Map.groupBy(bars, task => shadeOf(task, usualMs, longMs))].map(([shade, own]) => (
                <path key={shade} class={shade} d={own.map(barOf).join('')} />
              ))}
            </svg>
            <div class="bar">
              <i style={{ width: `${(100 * endedTasks) / most}%` }} />
            </div>
            <span class="right">{number(endedTasks)}</span>
          </div>
        ))}
      <p class="legend">
        <span>
          <i class="swatch" style={{ background: 'var(--load-low)' }} />
          under {duration(usualMs)}
        </span>
        <span>
          <i class="swatch" style={{ background: 'var(--load-mid)' }} />
          under {duration(longMs)}
        </span>
        <span>
          <i class="swatch" style={{ background: 'var(--worker)' }} />
          slower
        </span>
        <span>
          {nodes.some(({ slots }) => slots > MAX_ROWS) ? 'Slots share rows' : '1 row = 1 slot'}. Gaps: idle,
          or a task that still runs
        </span>
      </p>
    </section>
  )
}

function shadeOf({ hasFailed, runMs }: RecentTask, usualMs: number, longMs: number): string {
  if (hasFailed) return 'failed'
  return runMs > longMs ? 'long' : runMs > usualMs ? 'usual' : 'short'
}

/** Very short tasks get a minimum width, so that they stay visible. */
function barOf({ row, endedAgoMs, runMs }: TaskRows['bars'][number]): string {
  const to = SPAN_MS - endedAgoMs
  const from = Math.max(0, Math.min(to - 2, to - runMs))
  return `M${from.toFixed(1)} ${row * ROW}H${to.toFixed(1)}v${ROW - 1}H${from.toFixed(1)}z`
}
