import type { ErrorDetails, QueuedTaskDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { detailsOf } from '../frame/error-details.ts'
import { binaryBytes } from '../frame/format.ts'
import { spreadJson } from '../frame/json-text.ts'
import { url } from '../live/url.ts'

/** A longer text is cut in its line, and opens below it. */
const MAX_LINE_CHARACTERS = 100

/** The input of a task, and its result or its last error. */
export function TaskValues({ task }: { readonly task: QueuedTaskDetails }): JSX.Element {
  return (
    <>
      <ValueLine name="Input" value={task.input} bytes={task.inputBytes} />
      <ValueLine
        name="Result"
        value={task.result}
        bytes={task.resultBytes}
        href={url`/api/v1/tasks/${task.id}/result`}
      />
      {task.error !== undefined && <ErrorLine error={task.error} />}
    </>
  )
}

interface ValueLineProps {
  readonly name: string
  readonly value: unknown
  /** Replaces a large value. */
  readonly bytes?: number | undefined
  /** Where the browser gets a large value. */
  readonly href?: string
}

/** An input or a result. It draws nothing for `undefined`. */
export function ValueLine({ name, value, bytes, href }: ValueLineProps): JSX.Element | null {
  if (bytes !== undefined) {
    return (
      <p class="datum">
        <span class="note">{name}</span> {binaryBytes(bytes)}, too large to show.{' '}
        {href !== undefined && (
          <a href={href} download>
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

/** What a task threw. It opens to the stack and the causes. */
export function ErrorLine({ error }: { readonly error: ErrorDetails }): JSX.Element {
  const title = `${error.name}: ${error.message}`
  const { stack = title } = error
  const head = stack.includes(error.message) ? [stack] : [title, stack]
  return (
    <Folded
      line={<span class="bad">{shortened(title)}</span>}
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
