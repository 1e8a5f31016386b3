import type { FailureGroupDetails } from '@conclave/gateway'
import type { JSX } from 'preact'
import { addressOf } from '../frame/address.ts'
import { Failure } from '../frame/failure.tsx'
import { count, number, shortTime } from '../frame/format.ts'
import { useParameter } from '../frame/use-parameters.ts'
import { url } from '../live/url.ts'
import { useLeaderRead } from '../live/use-leader-read.ts'
import { actionsOn } from './bulk-actions.ts'
import { showTaskList, type SectionProps } from './sections.ts'

const FIRST_GROUPS = 5
/** The leader visits the whole queue for these figures. */
const EVERY_MS = 5_000

const KINDS = {
  dead: { name: 'Dead letters', chip: 'dead' },
  delayed: { name: 'Waiting for another attempt', chip: 'sick' },
  failed: { name: 'Failed for good', chip: 'dead' },
} as const

type GroupsProps = SectionProps & { readonly state: keyof typeof KINDS }

/** The failed tasks of a queue, grouped by task and error. */
export function FailureGroups(props: SectionProps): JSX.Element {
  const { dead, delayed, retried, failed, expired, settings } = props.queue
  return (
    <>
      {dead > 0 && <Groups {...props} state="dead" />}
      {delayed > 0 && retried > 0 && <Groups {...props} state="delayed" />}
      {failed > 0 && (settings.deadLetterMs === 0 || expired !== undefined) && (
        <Groups {...props} state="failed" />
      )}
    </>
  )
}

function Groups({ queue, view, state, onAction }: GroupsProps): JSX.Element | null {
  const [expanded, expand] = useParameter('groups')
  const path = url`/queues/${queue.name}/failure-groups?state=${state}`
  const { result: groups = [], failure } = useLeaderRead<readonly FailureGroupDetails[]>(path, view, EVERY_MS)
  if (groups.length === 0 && failure === undefined) return null
  const shown = expanded === state ? groups : groups.slice(0, FIRST_GROUPS)
  const title = `${KINDS[state].name}, by error`
  return (
    <section class="sub" aria-label={title}>
      <div class="section-head">
        <h2>{title}</h2>
        {groups.length > FIRST_GROUPS && (
          <button class="btn plain" onClick={() => expand(expanded === state ? undefined : state)}>
            {expanded === state ? 'Show fewer' : `Show ${count(groups.length, 'group')}`}
          </button>
        )}
      </div>
      <Failure reason={failure} />
      <ul class="groups">
        {shown.map(({ task, errorPattern, count: total, firstAtMs, lastAtMs, lastId }) => {
          const filter = { state, task, errorPattern }
          return (
            <li key={`${task} ${errorPattern}`}>
              <b class={`chip ${KINDS[state].chip}`}>{number(total)}</b>
              <div>
                <a class="link" href={addressOf('queues', queue.name, filter)} onClick={showTaskList}>
                  <b>{task}</b> <span>{errorPattern}</span>
                </a>
                <p class="note">
                  First at {shortTime(firstAtMs)}, last at {shortTime(lastAtMs)} in{' '}
                  <a class="link" href={addressOf('tasks', lastId)}>
                    {lastId}
                  </a>
                </p>
              </div>
              <div class="btns writes">
                {actionsOn(queue.name, filter).map(action => (
                  <button key={action.name} class="btn small" onClick={() => onAction(action)}>
                    {action.name}
                  </button>
                ))}
              </div>
            </li>
          )
        })}
      </ul>
    </section>
  )
}
