import type { ConfigChange, Configs } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { Failure } from '../frame/failure.tsx'
import { count, duration } from '../frame/format.ts'
import { useNames } from '../live/names.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { useRead } from '../live/use-read.ts'
import { ConfigEditor } from './config-editor.tsx'

/** How many changes the history shows. */
const MAX_CHANGES = 10

interface ConfigHistoryProps {
  readonly name: string
  /** A change of the version reloads the history. */
  readonly version: string
  readonly rejections: Configs['configs'][number]['rejections']
  readonly onWritten: () => void
}

/** The present value of a configuration, and the changes that led to it. */
export function ConfigHistory({ name, version, rejections, onWritten }: ConfigHistoryProps): JSX.Element {
  const query = url`name=${name}`
  const { result: versions = [], failure } = useRead<ConfigChange[]>(`/config/history?${query}`, {
    revision: version,
  })
  const [isEditing, setEditing] = useState(false)
  const names = useNames()
  const rollback = useAction()
  const [latest] = versions
  const end = (): void => {
    setEditing(false)
    onWritten()
  }
  return (
    <>
      <div class="section-head sub">
        <h3>{name}</h3>
        {latest?.value !== undefined && latest.isRounded !== true && !isEditing && (
          <button class="btn writes" onClick={() => setEditing(true)}>
            Edit
          </button>
        )}
      </div>
      {rejections && (
        <div class="failure" role="status">
          These processes have rejected this version, and keep their last valid one:
          <ul>
            {rejections.processes.map(({ process, reason }, i) => (
              <li key={i}>
                <b>{names.full(process)}</b> {reason}
              </li>
            ))}
            {rejections.count > rejections.processes.length && (
              <li>and {rejections.count - rejections.processes.length} more</li>
            )}
          </ul>
        </div>
      )}
      {isEditing && latest !== undefined ? (
        <ConfigEditor name={name} latest={latest} onEnd={end} />
      ) : (
        latest?.value !== undefined && (
          <pre class="box value" tabIndex={0}>
            {JSON.stringify(latest.value, undefined, 2)}
          </pre>
        )
      )}
      {latest?.isRounded === true && (
        <p class="note">
          A number of this value is shown rounded. Read and edit its exact text under Znodes.
        </p>
      )}
      <p class="note">{failure ?? lengthOf(versions.length)}</p>
      <Failure reason={rollback.failure} />
      {versions.slice(0, MAX_CHANGES).map((each, i) => (
        <div class="change" key={each.version}>
          <div class="section-head">
            <p class="note">
              {each.author ?? 'another program'}, {duration(Math.max(0, Date.now() - each.timeMs))} ago
            </p>
            {i > 0 && each.value !== undefined && (
              <button
                class="btn plain writes"
                disabled={rollback.isBusy}
                onClick={() =>
                  rollback.act('POST', `/config/rollback?${query}&version=${each.version}`, {
                    onDone: onWritten,
                  })
                }
              >
                Roll back to this
              </button>
            )}
          </div>
          {each.changes.map(change => (
            <div class="mono" key={change}>
              {change}
            </div>
          ))}
        </div>
      ))}
    </>
  )
}

function lengthOf(versions: number): string {
  return versions > MAX_CHANGES
    ? `The last ${MAX_CHANGES} of ${count(versions, 'change')}:`
    : `${count(versions, 'change')}:`
}
