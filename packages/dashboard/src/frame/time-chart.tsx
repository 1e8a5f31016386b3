import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { timeOfDay } from './format.ts'

const HEIGHT = 100

export interface Series {
  readonly name: string
  /** A class of `charts.css`. */
  readonly colour: 'blue' | 'grey' | 'red' | 'amber'
  /** One for each period. `undefined` leaves a gap. */
  readonly values: readonly (number | undefined)[]
  /** The legend shows this value of all periods, until the user points at a period. */
  readonly summary: number | undefined
}

interface TimeChartProps {
  readonly name: string
  readonly fromMs: number
  readonly periodMs: number
  /** They are stacked. */
  readonly bars: readonly Series[]
  readonly line?: Series
  /** Moments that get a vertical line. The legend names the latest, or the one under the pointer. */
  readonly marks?: readonly { readonly atMs: number; readonly label: string }[]
  /** Rounds the highest value up to the top of the scale. */
  readonly topOf: (values: readonly number[]) => number
  readonly format: (value: number) => string
}

/** Bars and a line over time. The legend has the values of the period under the pointer. */
export function TimeChart(props: TimeChartProps): JSX.Element {
  const { name, fromMs, periodMs, bars, line, marks = [], topOf, format } = props
  const [pointed, point] = useState<number>()
  const all = line === undefined ? bars : [...bars, line]
  const { length } = all[0]!.values
  const stacked = (count: number, i: number): number =>
    bars.slice(0, count).reduce((sum, { values }) => sum + (values[i] ?? 0), 0)
  const top = topOf(Array.from({ length }, (_, i) => Math.max(stacked(bars.length, i), line?.values[i] ?? 0)))
  const yOf = (value: number): number => HEIGHT - (HEIGHT * value) / top
  const xOf = (atMs: number): number => (atMs - fromMs) / periodMs
  const named = marks.findLast(({ atMs }) => Math.abs(xOf(atMs) - (pointed ?? Infinity)) < 2) ?? marks.at(-1)
  const onPointer = ({ currentTarget, clientX }: PointerEvent): void => {
    const { left, width } = (currentTarget as Element).getBoundingClientRect()
    point(Math.max(0, Math.min(length - 1, Math.floor((length * (clientX - left)) / width))))
  }
  return (
    <section class="time-chart" aria-label={name}>
      <div class="spaced">
        <h3>{name}</h3>
        <span class="note">{format(top)}</span>
      </div>
      <svg
        viewBox={`0 0 ${length} ${HEIGHT}`}
        preserveAspectRatio="none"
        aria-hidden="true"
        onPointerMove={onPointer}
        onPointerDown={onPointer}
        onPointerLeave={({ pointerType }) => pointerType === 'mouse' && point(undefined)}
      >
        {pointed !== undefined && <rect class="pointed" x={pointed} width={1} height={HEIGHT} />}
        {bars.map(({ colour, values }, row) =>
          values.map((value = 0, i) => {
            // A single failure must stay visible beside thousands.
            const height = Math.max(1.5, HEIGHT - yOf(value))
            const y = yOf(stacked(row, i)) - height
            return (
              value > 0 && <rect key={i} class={colour} x={i + 0.12} y={y} width={0.76} height={height} />
            )
          }),
        )}
        {line !== undefined && <path class={line.colour} d={pathOf(line.values, yOf)} />}
        {marks.map(({ atMs }) => (
          <path key={atMs} class="mark amber" d={`M${xOf(atMs).toFixed(2)} 0V${HEIGHT}`} />
        ))}
      </svg>
      <p class="spaced note" aria-hidden="true">
        <span>{timeOfDay(fromMs).slice(0, 5)}</span>
        {pointed !== undefined && <b>{timeOfDay(fromMs + pointed * periodMs)}</b>}
        <span>now</span>
      </p>
      <ul>
        {all.map(each => {
          const value = pointed === undefined ? each.summary : each.values[pointed]
          return (
            <li key={each.name}>
              <i class={`swatch ${each.colour}`} /> {each.name}{' '}
              <b>{value === undefined ? '–' : format(value)}</b>
            </li>
          )
        })}
        {named !== undefined && (
          <li>
            <i class="swatch amber" /> {named.label}
          </li>
        )}
      </ul>
    </section>
  )
}

/** Each period gets a level stretch, so that a single value is visible too. */
function pathOf(values: Series['values'], yOf: (value: number) => number): string {
  return values
    .map((value, i) => {
      if (value === undefined) return ''
      return `${values[i - 1] === undefined ? 'M' : 'L'}${i + 0.3} ${yOf(value).toFixed(1)}h0.4`
    })
    .join('')
}
