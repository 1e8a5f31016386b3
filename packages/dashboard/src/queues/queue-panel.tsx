import type { ClusterView, QueueDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Spark } from '../frame/charts.tsx'
import { Facts } from '../frame/facts.tsx'
import { Failure } from '../frame/failure.tsx'
import { Figure } from '../frame/figure.tsx'
import { binaryBytes, count, duration, number, perSecond } from '../frame/format.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import type { QueueReading } from './queue-history.ts'
import { TaskList } from './task-list.tsx'

interface QueuePanelProps {
  readonly queue: QueueDetails
  readonly view: ClusterView
  readonly readings: readonly QueueReading[]
  readonly onWritten: () => void
}

/** One queue: its figures, its tasks and its settings. */
export function QueuePanel({ queue, view, readings, onWritten }: QueuePanelProps): JSX.Element {
  const { isBusy, failure, act } = useAction()
  const { isPaused } = queue.settings
  const toggle = url`/queues/${queue.name}/${isPaused ? 'resume' : 'pause'}`
  return (
    <div>
      <div class="head">
        <div>
          <h1>
            <span>{queue.name}</span>
            {isPaused && ' is paused'}
          </h1>
          <p class="more">
            {count(queue.added, 'task')} added, {number(queue.succeeded)} succeeded, {number(queue.failed)}{' '}
            failed, {number(queue.cancelled)} cancelled.
          </p>
        </div>
        <button
          class="btn writes"
          disabled={isBusy}
          onClick={() => act('POST', toggle, { onDone: onWritten })}
        >
          {isPaused ? 'Resume' : 'Pause'}
        </button>
      </div>
      <Failure reason={failure} />
      <div class="troubles">
        {queue.tasks
          .filter(({ stalled }) => stalled !== undefined)
          .map(({ task, stalled }) => (
            <p key={task}>
              <b>{task}</b> is stalled: <span>{stalled}</span>
            </p>
          ))}
      </div>
      <QueueNumbers queue={queue} readings={readings} />
      {queue.tasks.length > 0 && <TaskNames queue={queue} />}
      <TaskList queue={queue} view={view} onWritten={onWritten} />
      <Settings queue={queue} />
    </div>
  )
}

function QueueNumbers({ queue, readings }: Pick<QueuePanelProps, 'queue' | 'readings'>): JSX.Element {
  const rate = (name: string, field: 'addedPerSecond' | 'endedPerSecond'): JSX.Element => {
    const values = readings.flatMap(reading => reading[field] ?? [])
    return (
      <Figure name={name} value={values.length === 0 ? undefined : perSecond(values.at(-1)!)}>
        <Spark values={values} />
      </Figure>
    )
  }
  return (
    <dl class="numbers">
      <Figure name="Waiting" value={number(queue.waiting)}>
        <Spark values={readings.map(({ waiting }) => waiting)} />
      </Figure>
      <Figure
        name="Oldest waiting task"
        value={queue.waiting === 0 ? undefined : duration(queue.oldestWaitingMs)}
      />
      {rate('Added per second', 'addedPerSecond')}
      {rate('Ended per second', 'endedPerSecond')}
    </dl>
  )
}

type NameFigures = QueueDetails['tasks'][number]

function meanOf({ counts, sumMs }: NameFigures['runMs']): string {
  const total = counts.reduce((sum, each) => sum + each, 0)
  return total === 0 ? '–' : duration(sumMs / total)
}

const COLUMNS: readonly (readonly [name: string, read: (each: NameFigures) => string, isWide?: true])[] = [
  ['Waiting', each => number(each.waiting)],
  ['Running', each => number(each.running)],
  ['Succeeded', each => number(each.succeeded), true],
  ['Retried', each => number(each.retried), true],
  ['Failed', each => number(each.failed)],
  ['Mean wait', each => meanOf(each.waitMs), true],
  ['Mean run', each => meanOf(each.runMs), true],
]

function TaskNames({ queue }: Pick<QueuePanelProps, 'queue'>): JSX.Element {
  return (
    <table>
      <thead>
        <tr>
          <th>Task</th>
          {COLUMNS.map(([name, , isWide]) => (
            <th key={name} class={isWide ? 'right wide' : 'right'}>
              {name}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {queue.tasks.map(each => (
          <tr key={each.task}>
            <td>{each.task}</td>
            {COLUMNS.map(([name, read, isWide]) => (
              <td key={name} class={isWide ? 'right wide' : 'right'}>
                {read(each)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  )
}

function Settings({ queue }: Pick<QueuePanelProps, 'queue'>): JSX.Element {
  const { concurrency, rateLimit, keyConcurrency, keyRateLimit, maxBytes, retentionMs, deadLetterMs } =
    queue.settings
  const limit = (max: number | undefined): string => (max === undefined ? 'no limit' : number(max))
  const rate = (given: typeof rateLimit): string =>
    given === undefined ? 'no limit' : `${number(given.max)} in ${duration(given.durationMs)}`
  return (
    <section aria-labelledby="h-settings">
      <div class="section-head sub">
        <h2 id="h-settings">Settings</h2>
      </div>
      <Facts
        facts={{
          Concurrency: limit(concurrency),
          Rate: rate(rateLimit),
          'Concurrency per key': limit(keyConcurrency),
          'Rate per key': rate(keyRateLimit),
          Size: `${binaryBytes(queue.bytes)} of ${binaryBytes(maxBytes)}`,
          'Outcomes stay': duration(retentionMs),
          'Dead letters stay': deadLetterMs === 0 ? 'not at all' : duration(deadLetterMs),
        }}
      />
    </section>
  )
}
