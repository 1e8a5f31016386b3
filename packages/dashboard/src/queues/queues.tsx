import type { ClusterView, QueueDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { addressOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { count, duration, number, shortTime } from '../frame/format.ts'
import { Split } from '../frame/split.tsx'
import { Toast } from '../frame/toast.tsx'
import { refreshQueues, useLeaderRead } from '../live/use-leader-read.ts'
import { SearchForm } from '../tasks/search.tsx'
import type { BulkAction } from './bulk-actions.ts'
import { BulkDialog } from './bulk-dialog.tsx'
import { QueuePanel } from './queue-panel.tsx'
import { Workers, WorkersByNode } from './workers.tsx'

interface QueuesProps {
  readonly view: ClusterView
  /** The name of a queue, or nothing. */
  readonly selected: string
}

/** The list of queues, and the details of the selected queue. */
export function Queues({ view, selected }: QueuesProps): JSX.Element {
  const { result: queues, failure } = useLeaderRead<readonly QueueDetails[]>('/queues', view, 1_000)
  const [action, setAction] = useState<BulkAction>()
  const [report, setReport] = useState<string>()
  const onDone = (sentence: string): void => {
    setAction(undefined)
    setReport(sentence)
    refreshQueues()
  }
  return (
    <>
      {queues === undefined || queues.length === 0 ? (
        <>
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
          <WorkersByNode nodes={view.nodes} />
        </>
      ) : (
        <>
          <Failure reason={failure && `These figures are out of date: ${failure}`} />
          <ListAndPanel queues={queues} view={view} selected={selected} onAction={setAction} />
        </>
      )}
      {action !== undefined && (
        <BulkDialog action={action} onDone={onDone} onClose={() => setAction(undefined)} />
      )}
      <Toast text={report} onEnd={() => setReport(undefined)} />
    </>
  )
}

interface ListAndPanelProps extends QueuesProps {
  readonly queues: readonly QueueDetails[]
  readonly onAction: (action: BulkAction) => void
}

function ListAndPanel({ queues, view, selected, onAction }: ListAndPanelProps): JSX.Element {
  // Another queue must never stand in for the selected one, because its buttons would be in the same place.
  const queue = selected === '' ? queues[0] : queues.find(({ name }) => name === selected)
  return (
    <Split class="queues" selected={selected}>
      <div>
        <SearchForm text="" />
        <div class="section-head">
          <h2>Queues</h2>
        </div>
        <div class="list">
          {queues.map(each => (
            <QueueLink key={each.name} queue={each} isSelected={each === queue} />
          ))}
        </div>
      </div>
      {queue === undefined ? (
        <div>
          <h1>No such queue</h1>
          <p class="more">
            The queue <code>{selected}</code> was removed, or has not had a task yet.
          </p>
          <Workers view={view} queue={selected} />
        </div>
      ) : (
        <QueuePanel key={queue.name} queue={queue} view={view} onAction={onAction} />
      )}
    </Split>
  )
}

interface QueueLinkProps {
  readonly queue: QueueDetails
  readonly isSelected: boolean
}

function QueueLink({ queue, isSelected }: QueueLinkProps): JSX.Element {
  const { name, waiting, running, oldestWaitingMs, dead, settings, tasks } = queue
  const untilMs = queue.waits?.find(
    ({ reason, key }) => reason === 'retryLater' && key === undefined,
  )?.untilMs
  const activity = untilMs === undefined ? `${number(running)} running` : `waits until ${shortTime(untilMs)}`
  const isStalled = tasks.some(({ stalled }) => stalled !== undefined)
  const hasAbsence = queue.waits?.some(({ absence }) => absence !== undefined) === true
  return (
    <a href={addressOf('queues', name)} aria-current={isSelected ? true : undefined}>
      <b>{name}</b>
      <span class="end">
        {settings.isPaused ? 'paused' : hasAbsence ? 'worker absent' : isStalled ? 'stalled' : activity}
      </span>
      <span>
        {number(waiting)} waiting{waiting > 0 && ` for ${duration(oldestWaitingMs)}`}
      </span>
      <span class="end bad">{dead > 0 && count(dead, 'dead letter')}</span>
    </a>
  )
}
