import type { ErrorDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { detailsOf } from '../frame/error-details.ts'
import { binaryBytes } from '../frame/format.ts'
import { spreadJson } from '../frame/json-text.ts'

/** A longer text is cut in its line, and opens below it. */
const MAX_LINE_CHARACTERS = 100

interface ValueLineProps {
  readonly name: string
  readonly value: unknown
  /** Replaces a large value. */
  readonly bytes?: number | undefined
  /** Where the browser gets a large value. */
  readonly href?: string | undefined
}

/** An input or a result. It draws nothing for `undefined`. */
export function ValueLine({ name, value, bytes, href }: ValueLineProps): JSX.Element | null {
  if (bytes !== undefined) {
    return (
      <p class="datum">
        <span class="note">{name}</span> {binaryBytes(bytes)}, too large to show.{' '}
        {href !== undefined && (
          <a class="link" href={href} download>
            Download
          </a>
        )}
      </p>
    )
  }
  if (value === undefined) return null
  const json = JSON.stringify(value)
  const line = (
    <span>
      <span class="note">{name}</span> <code>{shortened(json)}</code>
    </span>
  )
  if (json.length <= MAX_LINE_CHARACTERS) return <p class="datum">{line}</p>
  return <Folded line={line} textOf={() => spreadJson(json)} />
}

/** Like `ValueLine`, as a section that shows the whole value. */
export function ValueBox(props: ValueLineProps): JSX.Element | null {
  const { name, value, bytes } = props
  const json = JSON.stringify(value) as string | undefined
  const text = useMemo(() => json && spreadJson(json), [json])
  if (text === undefined && bytes === undefined) return null
  return (
    <section aria-label={name}>
      <div class="section-head">
        <h2>{name}</h2>
      </div>
      {bytes === undefined ? (
        <pre class="box value" tabIndex={0}>
          {text}
        </pre>
      ) : (
        <ValueLine {...props} />
      )}
    </section>
  )
}

/** What a task threw. It opens to the stack and the causes. */
export function ErrorLine({
  name,
  error,
}: {
  readonly name?: string
  readonly error: ErrorDetails
}): JSX.Element {
  const title = `${error.name}: ${error.message}`
  const { stack = title } = error
  const head = stack.includes(error.message) ? [stack] : [title, stack]
  return (
    <Folded
      line={
        <span>
          {name !== undefined && <span class="note">{name}</span>} <span class="bad">{shortened(title)}</span>
        </span>
      }
      textOf={() => [...head, ...detailsOf(error)].join('\n')}
    />
  )
}

/** A page may have a thousand large values, so it formats only those that are open. */
function Folded({
  line,
  textOf,
}: {
  readonly line: JSX.Element
  readonly textOf: () => string
}): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  return (
    <details class="datum" onToggle={event => setOpen(event.currentTarget.open)}>
      <summary>{line}</summary>
      {isOpen && <pre>{textOf()}</pre>}
    </details>
  )
}

function shortened(text: string): string {
  return text.length <= MAX_LINE_CHARACTERS ? text : `${text.slice(0, MAX_LINE_CHARACTERS).toWellFormed()}…`
}
