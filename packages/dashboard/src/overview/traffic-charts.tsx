import type { TrafficTrend } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Failure } from '../frame/failure.tsx'
import { duration, perSecond, timeOfDay } from '../frame/format.ts'
import { durationTop, scaleTop } from '../frame/scale.ts'
import { TimeChart, type Series } from '../frame/time-chart.tsx'
import { url } from '../live/url.ts'
import { useRead } from '../live/use-read.ts'

type Traffic = NonNullable<TrafficTrend['periods'][number]>

/** The requests of a program's stable ports, with a mark at each restart. */
export function TrafficCharts({ program }: { readonly program: string }): JSX.Element {
  const { result: trend, failure } = useRead<TrafficTrend>(url`/programs/${program}/traffic`, {
    everyMs: 2_500,
  })
  return (
    <>
      <Failure reason={failure} />
      <div class="time-charts">{trend !== undefined && <Charts trend={trend} />}</div>
    </>
  )
}

function Charts({ trend: { periods, restarts, ...axis } }: { readonly trend: TrafficTrend }): JSX.Element {
  const series = (
    name: string,
    colour: Series['colour'],
    read: (traffic: Traffic) => number | undefined,
  ): Series => {
    const values = periods.map(period => (period === null ? undefined : read(period)))
    return { name, colour, values, summary: values.at(-1) }
  }
  const marks = restarts.map(({ atMs, isRolledBack }) => ({
    atMs,
    label: `Restart at ${timeOfDay(atMs)}${isRolledBack ? ', rolled back' : ''}`,
  }))
  return (
    <>
      <TimeChart
        {...axis}
        name="Requests per second"
        bars={[
          series('5xx', 'red', ({ requestsPerSecond, errorRatio = 0 }) => requestsPerSecond * errorRatio),
          series(
            'Shed or unanswered',
            'amber',
            ({ shedPerSecond = 0, unansweredPerSecond = 0 }) => shedPerSecond + unansweredPerSecond,
          ),
          series(
            'Other statuses',
            'grey',
            ({ requestsPerSecond, errorRatio = 0 }) => requestsPerSecond * (1 - errorRatio),
          ),
        ]}
        marks={marks}
        topOf={scaleTop}
        format={perSecond}
      />
      <TimeChart
        {...axis}
        name="Latency"
        bars={[series('Median', 'grey', ({ medianMs }) => medianMs)]}
        line={series('99th percentile', 'blue', ({ p99Ms }) => p99Ms)}
        marks={marks}
        topOf={durationTop}
        format={duration}
      />
    </>
  )
}
