import type { Trouble } from '@conclave/gateway'
import type { JSX } from 'preact'
import { addressOf } from '../frame/address.ts'

function says(text: string, part: string): boolean {
  return text.toLowerCase().includes(part.toLowerCase())
}

/** What needs attention, the most urgent first. Each title leads to the view that shows more. */
export function Troubles({ troubles }: { readonly troubles: readonly Trouble[] }): JSX.Element {
  // A live region announces changes only if it exists before them.
  return (
    <section class="troubles" aria-label="Troubles" aria-live="polite">
      {troubles.map(({ kind, severity, title, detail, remedy, withNames, view, subject }) => (
        <p key={kind} class={severity}>
          <a href={subject === undefined ? `#${view}` : addressOf(view, subject)}>
            {withNames?.title ?? title}
          </a>{' '}
          <span>{withNames?.detail ?? detail}</span>
          {remedy !== undefined && !says(detail, remedy) && <span> {remedy}</span>}
        </p>
      ))}
    </section>
  )
}
