import type { JSX } from 'preact'
import { isoTimeOf, localTimeOf } from '../frame/local-time.ts'
import { describeFilter, nameOf, type Condition, type TaskFilter } from './task-filter.ts'

interface FilterFormProps {
  readonly filter: TaskFilter
  /** The names to suggest. */
  readonly tasks: readonly string[]
  readonly onChange: (filter: Partial<TaskFilter>) => void
}

const TEXTS = ['task', 'key', 'error'] as const
const TIMES = ['since', 'until'] as const
const CLEARED = Object.fromEntries(
  [...TEXTS, ...TIMES, 'errorPattern', 'matchOwnIds'].map(name => [name, undefined]),
)

/** The conditions of a list of tasks. Give it a new `key` when the filter changes. */
export function FilterForm({ filter, tasks, onChange }: FilterFormProps): JSX.Element {
  const skipsOwnIds = filter.matchOwnIds === 'false'
  const onSubmit = (event: SubmitEvent): void => {
    event.preventDefault()
    const data = new FormData(event.currentTarget as HTMLFormElement)
    const read = (name: Condition): string => data.get(name) as string
    onChange(
      Object.fromEntries([
        ...TEXTS.map(name => [name, read(name)] as const),
        ...TIMES.map(name => [name, isoTimeOf(read(name))] as const),
      ]),
    )
  }
  return (
    <form class="filter" aria-label="Filter" onSubmit={onSubmit}>
      {TEXTS.map(name => (
        <label key={name}>
          {nameOf(name)}
          <input
            class="field"
            name={name}
            defaultValue={filter[name] ?? ''}
            list={name === 'task' ? 'task-names' : undefined}
          />
        </label>
      ))}
      {TIMES.map(name => (
        <label key={name} class="time">
          {nameOf(name)}
          <input
            class="field"
            type="datetime-local"
            step="any"
            name={name}
            defaultValue={localTimeOf(filter[name])}
          />
        </label>
      ))}
      <datalist id="task-names">
        {tasks.map(task => (
          <option key={task} value={task} />
        ))}
      </datalist>
      <button class="btn">Filter</button>
      {Object.keys(describeFilter(filter)).length > 0 && (
        <p class="note">
          {filter.errorPattern !== undefined && (
            <>
              Only errors like <code>{filter.errorPattern}</code>{' '}
            </>
          )}
          {filter.key !== undefined && (
            <>
              <button
                type="button"
                class="btn small"
                onClick={() => onChange({ matchOwnIds: skipsOwnIds ? undefined : 'false' })}
              >
                {skipsOwnIds ? 'Match own ids too' : 'Skip own ids'}
              </button>{' '}
            </>
          )}
          <button type="button" class="btn small" onClick={() => onChange(CLEARED)}>
            Clear the filter
          </button>
        </p>
      )}
    </form>
  )
}
