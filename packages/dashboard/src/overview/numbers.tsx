import type { ClusterView, Figures } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import { Spark, Ticks } from '../frame/charts.tsx'
import { Figure } from '../frame/figure.tsx'
import { number } from '../frame/format.ts'
import { usableSlots } from '../live/cluster-state.ts'

export interface NumbersProps {
  readonly view: ClusterView
  readonly history: readonly Figures[]
}

/** The figures of the last minute. A figure that is not known yet is a dash, never a zero. */
export function Numbers({ view, history }: NumbersProps): JSX.Element {
  const now = history.at(-1)
  const slots = usableSlots(view.nodes, id => now?.nodes[id]?.busySlots ?? 0)
  const medians = history.flatMap(({ medianRunMs }) => medianRunMs ?? [])
  const failovers = [...view.terms, ...(view.elections ?? []).flatMap(({ terms }) => terms)]
    .sort((a, b) => a.fromMs - b.fromMs)
    .flatMap(({ tookOverInMs }) => tookOverInMs ?? [])
  // Memoized: with 1,000 nodes, this is too slow to repeat on every change of the view.
  const busy = useMemo(() => history.map(busySlots), [history])
  return (
    <dl class="numbers">
      <Figure name="Tasks per second" value={now && number(now.tasksPerSecond)}>
        <Spark values={history.map(({ tasksPerSecond }) => tasksPerSecond)} />
      </Figure>
      <Figure name="Busy slots" value={now && number(busy.at(-1)!)} unit={`of ${number(slots)}`}>
        <Spark values={busy} max={slots} />
      </Figure>
      <Figure name="Queued tasks" value={now && number(queuedTasks(now))}>
        <Spark values={history.map(queuedTasks)} />
      </Figure>
      <Figure
        name="Median task time"
        value={medians.length > 0 ? precise(medians.at(-1)!) : undefined}
        unit="ms"
      >
        <Spark values={medians} />
      </Figure>
      <Figure
        name="Last failover"
        value={failovers.length > 0 ? number(failovers.at(-1)!) : undefined}
        unit="ms"
      >
        <Ticks values={failovers.slice(-8)} />
      </Figure>
    </dl>
  )
}

function queuedTasks(figures: Figures): number {
  return figures.queuedTasks + (figures.waitingInQueues ?? 0)
}

function busySlots({ nodes }: Figures): number {
  return Object.values(nodes).reduce((sum, node) => sum + node.busySlots, 0)
}

function precise(ms: number): string {
  return ms < 10 ? ms.toFixed(1) : number(ms)
}
