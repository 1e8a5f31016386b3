import type { QueueDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { Hidden } from '../frame/access-notes.tsx'
import { Facts } from '../frame/facts.tsx'
import { Failure } from '../frame/failure.tsx'
import { Figure } from '../frame/figure.tsx'
import { binaryBytes, count, duration, number } from '../frame/format.ts'
import { useMayReadData } from '../live/access.ts'
import { url } from '../live/url.ts'
import { useAction } from '../live/use-action.ts'
import { refreshQueues } from '../live/use-leader-read.ts'
import { emptying, removal } from './bulk-actions.ts'
import { FailureGroups } from './failure-groups.tsx'
import { KeyBacklog } from './key-backlog.tsx'
import { QueueCharts } from './queue-charts.tsx'
import type { SectionProps } from './sections.ts'
import { TaskList } from './task-list.tsx'
import { Waits } from './waits.tsx'
import { Workers } from './workers.tsx'

type QueueProps = Pick<SectionProps, 'queue'>

/** One queue: its figures, its failures, its tasks and its settings. */
export function QueuePanel(props: SectionProps): JSX.Element {
  const { queue, view, onAction } = props
  const { isBusy, failure, act } = useAction()
  const mayReadData = useMayReadData()
  const { isPaused } = queue.settings
  // The heading shows a pause, and the stalls have their own lines.
  const waits = (queue.waits ?? []).filter(({ reason }) => reason !== 'paused' && reason !== 'noWorker')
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
        <div class="btns writes">
          <button
            class="btn"
            disabled={isBusy}
            onClick={() => act('POST', toggle, { onDone: refreshQueues })}
          >
            {isPaused ? 'Resume' : 'Pause'}
          </button>
          {[emptying(queue.name), removal(queue.name)].map(action => (
            <button key={action.name} class="btn" onClick={() => onAction(action)}>
              {action.name}
            </button>
          ))}
        </div>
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
      <Waits queue={queue.name} waits={waits} />
      <dl class="numbers">
        <Figure name="Waiting" value={number(queue.waiting)} />
        <Figure
          name="Oldest waiting task"
          value={queue.waiting === 0 ? undefined : duration(queue.oldestWaitingMs)}
        />
        <Figure name="Running" value={number(queue.running)} />
        <Figure name="Dead letters" value={number(queue.dead)} />
      </dl>
      <QueueCharts queue={queue.name} />
      <Hidden what="Inputs, results, errors and keys" />
      {mayReadData && <FailureGroups {...props} />}
      {mayReadData && queue.waiting + queue.delayed > 0 && <KeyBacklog queue={queue} view={view} />}
      <TaskList {...props} />
      {queue.tasks.length > 0 && <TaskNames queue={queue} />}
      <Workers view={view} queue={queue.name} />
      <Settings queue={queue} />
    </div>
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

function TaskNames({ queue }: QueueProps): JSX.Element {
  return (
    <section class="sub" aria-labelledby="h-names">
      <div class="section-head">
        <h2 id="h-names">By task</h2>
      </div>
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
              <td class="text">{each.task}</td>
              {COLUMNS.map(([name, read, isWide]) => (
                <td key={name} class={isWide ? 'right wide' : 'right'}>
                  {read(each)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  )
}

function Settings({ queue }: QueueProps): JSX.Element {
  const { concurrency, rateLimit, keyConcurrency, keyRateLimit, maxBytes, retentionMs, deadLetterMs } =
    queue.settings
  const { failureTask } = queue.settings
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
          Lease: queue.settings.leaseMs === undefined ? undefined : duration(queue.settings.leaseMs),
          'Task names': queue.settings.namesTakeTurns === true ? 'take turns' : undefined,
          'Usable slots': queue.usableSlots === undefined ? undefined : number(queue.usableSlots),
          Size: `${binaryBytes(queue.bytes)} of ${binaryBytes(maxBytes)}`,
          'In the store':
            queue.stored && `${count(queue.stored.tasks, 'task')}, ${binaryBytes(queue.stored.bytes)}`,
          'Outcomes stay': retentionMs === 0 ? 'not at all' : duration(retentionMs),
          'Most outcomes': queue.settings.maxOutcomes?.toString(),
          'Inputs and logs of successes': queue.settings.keepDetails === true ? 'kept' : 'not kept',
          'Dead letters stay': deadLetterMs === 0 ? 'not at all' : duration(deadLetterMs),
          'Most dead letters': queue.settings.maxDeadLetters?.toString(),
          'Failure task': failureTask && `${failureTask.task} in ${failureTask.queue ?? queue.name}`,
        }}
      />
    </section>
  )
}
