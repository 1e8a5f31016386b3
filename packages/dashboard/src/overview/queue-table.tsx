import type { Figures } from '@conclave/gateway'
import type { ComponentChildren, JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import { count, duration, number, rate, shortTime } from '../frame/format.ts'
import { WaitText } from '../queues/waits.tsx'

type Queue = NonNullable<Figures['queues']>['listed'][number]

/** The gateway asks the leader at least every 5 seconds. */
const STALE_MS = 10_000
/** A shorter wait needs no explanation, and the leader may not have found its reason yet. */
const NOTABLE_WAIT_MS = 5_000

/** A column without content returns `false`. */
const COLUMNS: Readonly<Record<string, (queue: Queue) => ComponentChildren>> = {
  Waiting: queue => tasksIn(queue, 'waiting'),
  'Oldest wait': ({ waiting, oldestWaitingMs }) => waiting > 0 && duration(oldestWaitingMs),
  Running: queue => tasksIn(queue, 'running'),
  Delayed: queue => tasksIn(queue, 'delayed'),
  Parked: queue => tasksIn(queue, 'parked'),
  Added: queue => rateOf(queue, 'added'),
  Succeeded: queue => rateOf(queue, 'succeeded'),
  Failures({ lastMinute }) {
    const failures = lastMinute === undefined ? 0 : lastMinute.failed + lastMinute.retried
    return failures > 0 && <span class="bad">{number(failures)}</span>
  },
  'Dead letters': queue => tasksIn(queue, 'dead'),
}

interface QueueTableProps {
  readonly figures: Figures | undefined
  readonly hasNodes: boolean
}

/** The queues that most need attention. It draws nothing in a cluster without queues. */
export function QueueTable({ figures, hasNodes }: QueueTableProps): JSX.Element | null {
  if (figures?.queues === undefined || figures.queues.count === 0) return null
  const { atMs, listed } = figures.queues
  const measuredMs = listed[0]?.lastMinute?.measuredMs
  const unlisted = figures.queues.count - listed.length
  return (
    <section class="queue-table" aria-labelledby="h-queues">
      <div class="section-head">
        <h2 id="h-queues">Queues</h2>
        {figures.atMs - atMs > STALE_MS ? (
          <span class="note bad">Out of date: no leader has answered since {shortTime(atMs)}</span>
        ) : (
          <span class="note">
            {measuredMs === undefined
              ? 'Measuring the rates'
              : `Rates and failures of the last ${duration(measuredMs)}`}
          </span>
        )}
      </div>
      <table>
        <thead>
          <tr>
            <th>Queue</th>
            {Object.keys(COLUMNS).map(name => (
              <th key={name} class="right">
                {name}
              </th>
            ))}
            <th class="reasons">Why it waits</th>
          </tr>
        </thead>
        <tbody>
          {listed.map(queue => (
            <Row key={queue.name} queue={queue} hasNodes={hasNodes} />
          ))}
        </tbody>
      </table>
      {unlisted > 0 && (
        <p class="note">
          These queues are the most urgent.{' '}
          <a class="link" href="#queues">
            {count(unlisted, 'more queue')}
          </a>
        </p>
      )}
    </section>
  )
}

function Row({ queue, hasNodes }: { readonly queue: Queue; readonly hasNodes: boolean }): JSX.Element {
  const { name, waits = [], oldestWaitingMs } = queue
  return (
    <tr>
      <td class="text">
        <a class="link" href={addressOf('queues', name)}>
          <b>{name}</b>
        </a>
      </td>
      {Object.entries(COLUMNS).map(([column, contentOf]) => {
        const content = contentOf(queue)
        return (
          <td key={column} class={content === false ? 'right nothing' : 'right'} data-column={column}>
            {content === false ? '–' : content}
          </td>
        )
      })}
      <td class="text reasons">
        {waits.map(wait => (
          <p key={wait.reason} class={wait.reason === 'noWorker' ? 'bad' : 'held'}>
            <WaitText wait={wait} />
          </p>
        ))}
        {waits.length === 0 && oldestWaitingMs >= NOTABLE_WAIT_MS && (
          <p>{hasNodes ? 'no slot is free, or other tasks come first' : 'no worker runs'}</p>
        )}
      </td>
    </tr>
  )
}

function tasksIn(
  queue: Queue,
  state: 'waiting' | 'running' | 'delayed' | 'parked' | 'dead',
): JSX.Element | false {
  return (
    queue[state] > 0 && (
      <a class={state === 'dead' ? 'link bad' : 'link'} href={addressOf('queues', queue.name, { state })}>
        {number(queue[state])}
      </a>
    )
  )
}

function rateOf({ lastMinute }: Queue, field: 'added' | 'succeeded'): string | false {
  return lastMinute !== undefined && lastMinute[field] > 0 && rate(lastMinute[field], lastMinute.measuredMs)
}
