import type { ComponentChildren, JSX } from 'preact'
import { Spark } from '../frame/charts.tsx'

export type Fact = readonly [name: string, value: string]

interface PanelProps {
  readonly title: ComponentChildren
  /** The most important value, or a dash while it is unknown. */
  readonly figure: string
  readonly unit: string
  readonly values: readonly number[]
  readonly facts: readonly Fact[]
  readonly isFirst?: boolean
  readonly children?: ComponentChildren
}

/** A big number with a sparkline and related facts. */
export function Panel({ title, figure, unit, values, facts, isFirst, children }: PanelProps): JSX.Element {
  return (
    <section class={`server ${isFirst === true ? 'first' : ''}`}>
      <h2>{title}</h2>
      <p class="figure">
        <b>{figure}</b> {unit}
      </p>
      <Spark values={values} />
      <dl class="facts">
        {facts.map(([name, value]) => (
          <>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </>
        ))}
      </dl>
      {children}
    </section>
  )
}
