import type { QueuedTaskPage } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { queryOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { duration, number } from '../frame/format.ts'
import { changeParameters, useParameters } from '../frame/use-parameters.ts'
import { useMayReadData } from '../live/access.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { refreshQueues, useLeaderRead } from '../live/use-leader-read.ts'
import { TaskRow } from '../tasks/task-row.tsx'
import { actionsOn } from './bulk-actions.ts'
import { FilterForm } from './filter-form.tsx'
import { showTaskList, type SectionProps } from './sections.ts'
import { describeFilter, filterOf, STATE_NAMES, type TaskFilter } from './task-filter.ts'

const PAGE_TASKS = 10
const OPEN = ['dead', 'waiting', 'running', 'delayed', 'parked'] as const
/** The leader may read many outcomes for one page, so the page does not poll these lists. */
const ENDED = ['succeeded', 'failed', 'cancelled'] as const

/** The tasks of a queue that match the filter in the address. It begins with the dead letters, if there are any. */
export function TaskList({ queue, view, onAction }: SectionProps): JSX.Element {
  const [firstState] = useState(() => [...OPEN, ...ENDED].find(each => queue[each] > 0) ?? 'waiting')
  const parameters = useParameters()
  const mayReadData = useMayReadData()
  const filter = filterOf(parameters, firstState)
  const { state } = filter
  const isEnded = ENDED.some(each => each === state)
  const order = parameters['order'] ?? (isEnded || state === 'dead' ? 'newest' : 'oldest')
  const areFailuresDead = queue.settings.deadLetterMs > 0 && queue.expired === undefined
  const ended = ENDED.filter(
    each => each === state || (queue[each] > 0 && !(each === 'failed' && areFailuresDead)),
  )
  // The address gets the queue and the state with each change, because their defaults depend on the moment.
  const change = (changes: Partial<TaskFilter> & { readonly order?: string }): void =>
    changeParameters({ state, ...changes, after: undefined }, queue.name)
  const isFiltered = Object.keys(describeFilter(filter)).length > 0
  const { after } = parameters
  const query = queryOf({ ...filter, order, after, limit: PAGE_TASKS })
  return (
    <section id="task-list" class="sub" aria-labelledby="h-tasks">
      <div class="section-head">
        <h2 id="h-tasks">{state === 'dead' ? 'Dead letters' : `${STATE_NAMES[state]} tasks`}</h2>
        <div class="seg">
          {[...OPEN, ...ended].map(each => (
            <button key={each} aria-pressed={each === state} onClick={() => change({ state: each })}>
              {STATE_NAMES[each]} {OPEN.some(open => open === each) && number(queue[each])}
            </button>
          ))}
        </div>
      </div>
      {mayReadData && (
        <FilterForm
          key={queryOf(filter)}
          filter={filter}
          tasks={queue.tasks.map(({ task }) => task)}
          onChange={change}
        />
      )}
      <div class="btns list-tools">
        <select
          class="field"
          aria-label="Order"
          value={order}
          onChange={({ currentTarget }) => change({ order: currentTarget.value })}
        >
          <option value="newest">Newest first</option>
          <option value="oldest">Oldest first</option>
        </select>
        {isEnded ? (
          <div class="btns">
            <span class="note">Outcomes stay for up to {duration(queue.settings.retentionMs)}.</span>
            <button class="btn" onClick={refreshQueues}>
              Refresh
            </button>
          </div>
        ) : (
          <div class="btns writes">
            {queue[state] > 0 &&
              actionsOn(queue.name, filter).map(action => (
                <button key={action.name} class="btn" onClick={() => onAction(action)}>
                  {action.name.replace(/^\w+/, isFiltered ? '$& all matches' : '$& all')}
                </button>
              ))}
          </div>
        )}
      </div>
      <Page
        key={query}
        path={`${url`/queues/${queue.name}`}/tasks?${query}`}
        view={view}
        everyMs={isEnded ? undefined : isFiltered ? 5_000 : 2_000}
        emptyText={
          after !== undefined ? 'There are no more.' : isFiltered ? 'No task matches.' : 'There are none.'
        }
        isFirst={after === undefined}
        onTurn={cursor => {
          changeParameters({ state, after: cursor }, queue.name)
          showTaskList()
        }}
      />
    </section>
  )
}

interface PageProps {
  readonly path: string
  readonly view: SectionProps['view']
  readonly everyMs: number | undefined
  readonly emptyText: string
  readonly isFirst: boolean
  /** `undefined` means the first page. */
  readonly onTurn: (cursor: string | undefined) => void
}

function Page({ path, view, everyMs, emptyText, isFirst, onTurn }: PageProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const reading = useLeaderRead<QueuedTaskPage>(path, view, everyMs)
  const { tasks, next } = reading.result ?? {}
  return (
    <>
      <Failure reason={failure ?? reading.failure} />
      {tasks?.length === 0 && (
        <p class="note none">
          {next === undefined ? emptyText : 'No task matches so far. The next page searches on.'}
        </p>
      )}
      <ul class="queued">
        {tasks?.map(task => (
          <TaskRow key={task.id} task={task}>
            {task.state === 'dead' && (
              <button
                class="btn small writes"
                aria-label={`Retry ${task.id}`}
                disabled={isBusy}
                onClick={() => act('POST', url`/tasks/${task.id}/retry`, { onDone: refreshQueues })}
              >
                Retry
              </button>
            )}
          </TaskRow>
        ))}
      </ul>
      <div class="btns list-tools">
        {!isFirst && (
          <button class="btn" onClick={() => onTurn(undefined)}>
            First page
          </button>
        )}
        {next !== undefined && (
          <button class="btn" onClick={() => onTurn(next)}>
            Next page
          </button>
        )}
      </div>
    </>
  )
}
