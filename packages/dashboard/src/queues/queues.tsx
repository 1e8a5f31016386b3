import type { ClusterView, QueueDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { count, duration, number, perSecond } from '../frame/format.ts'
import { Split } from '../frame/split.tsx'
import { withReadings, type QueueHistory } from './queue-history.ts'
import { QueuePanel } from './queue-panel.tsx'
import { useLeaderRead } from './use-leader-read.ts'

interface QueuesProps {
  readonly view: ClusterView
  /** The name of a queue, or nothing. */
  readonly selected: string
}

/** The list of queues, and the details of the selected queue. */
export function Queues({ view, selected }: QueuesProps): JSX.Element {
  const { result: queues, failure, refresh } = useLeaderRead<readonly QueueDetails[]>('/queues', view, 1_000)
  const [history, setHistory] = useState<QueueHistory>(new Map())
  useEffect(() => {
    if (queues !== undefined) setHistory(last => withReadings(last, queues, performance.now()))
  }, [queues])
  if (queues === undefined || queues.length === 0) {
    return (
      <div class="head">
        <div>
          <h1>{queues === undefined ? 'Queues' : 'No queues yet'}</h1>
          {queues !== undefined && (
            <p class="more">
              Add a task: <code class="box">await cluster.queue('mails').add('send', mail)</code>
            </p>
          )}
          <Failure reason={failure} />
        </div>
      </div>
    )
  }
  // Another queue must never stand in for the selected one, because its buttons would be in the same place.
  const queue = selected === '' ? queues[0] : queues.find(({ name }) => name === selected)
  return (
    <>
      <Failure reason={failure && `These figures are out of date: ${failure}`} />
      <Split class="queues" selected={selected}>
        <div>
          <div class="section-head">
            <h2>Queues</h2>
          </div>
          <div class="list">
            {queues.map(each => (
              <QueueLink key={each.name} queue={each} isSelected={each === queue} history={history} />
            ))}
          </div>
          <FindTask />
        </div>
        {queue === undefined ? (
          <div>
            <h1>No such queue</h1>
            <p class="more">
              Nobody has used a queue <code>{selected}</code>.
            </p>
          </div>
        ) : (
          <QueuePanel
            key={queue.name}
            queue={queue}
            view={view}
            readings={history.get(queue.name) ?? []}
            onWritten={refresh}
          />
        )}
      </Split>
    </>
  )
}

interface QueueLinkProps {
  readonly queue: QueueDetails
  readonly isSelected: boolean
  readonly history: QueueHistory
}

function QueueLink({ queue, isSelected, history }: QueueLinkProps): JSX.Element {
  const { name, waiting, oldestWaitingMs, dead, settings, tasks } = queue
  const rate = history.get(name)?.at(-1)?.endedPerSecond
  const isStalled = tasks.some(({ stalled }) => stalled !== undefined)
  return (
    <a href={addressOf('queues', name)} aria-current={isSelected ? true : undefined}>
      <b>{name}</b>
      <span class="end">
        {settings.isPaused
          ? 'paused'
          : isStalled
            ? 'stalled'
            : rate !== undefined && `${perSecond(rate)} per second`}
      </span>
      <span>
        {number(waiting)} waiting{waiting > 0 && `, for up to ${duration(oldestWaitingMs)}`}
      </span>
      <span class="end bad">{dead > 0 && count(dead, 'dead letter')}</span>
    </a>
  )
}

function FindTask(): JSX.Element {
  const [id, setId] = useState('')
  return (
    <form
      class="btns sub"
      onSubmit={event => {
        event.preventDefault()
        location.hash = addressOf('tasks', id.trim())
      }}
    >
      <input
        class="field"
        aria-label="The id of a task"
        placeholder="The id of a task"
        value={id}
        onInput={event => setId(event.currentTarget.value)}
      />
      <button class="btn" disabled={id.trim() === ''}>
        Open
      </button>
    </form>
  )
}
