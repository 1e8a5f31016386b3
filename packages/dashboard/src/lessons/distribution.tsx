import type { DistributionView, WayView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { LessonHead } from './lesson-head.tsx'
import { useLesson } from './use-lesson.ts'
import { Way } from './way.tsx'

const WAYS: readonly WayView['distribution'][] = ['static', 'fixed-leader', 'elected']

/** All tasks of the job are still to be done. */
const NOT_STARTED: Omit<WayView, 'distribution'> = {
  state: 'starting',
  nodes: [],
  tasks: Array.from({ length: 72 }, () => 'pending'),
}

/** Runs the same job with three task distributions, and compares the cost of a crash. */
export function Distribution(): JSX.Element {
  const { phase, view, failure, start, kill } = useLesson<DistributionView, undefined>(
    '/lessons/distribution',
  )
  const ways = view?.ways ?? []
  const isStarting = ways.every(({ state }) => state === 'starting')
  const isOver = !isStarting && ways.every(({ state }) => state === 'finished' || state === 'failed')
  return (
    <>
      <LessonHead
        lesson="distribution"
        title="Three ways to distribute work"
        failure={failure}
        more={
          !isOver
            ? 'Three clusters run the same job, each with a leader and two workers. What happens if two of them die?'
            : ways.every(isComplete)
              ? 'Each way works if nobody dies. Run the job again, and kill some nodes.'
              : 'The same kill has cost one job some of its tasks, and stopped another. The third is complete.'
        }
      >
        {phase !== 'running' || isOver ? (
          <button class="btn" onClick={() => start(undefined)}>
            {isOver ? 'Run the job again' : 'Run the job'}
          </button>
        ) : isStarting ? (
          <button class="btn" disabled>
            Starting 9 nodes
          </button>
        ) : (
          <button
            class="btn kill"
            disabled={!ways.every(way => isComplete(way) && way.state === 'running')}
            onClick={kill}
          >
            Kill each leader and a worker
          </button>
        )}
      </LessonHead>
      {WAYS.map((distribution, i) => (
        <Way key={distribution} distribution={distribution} way={ways[i] ?? NOT_STARTED} />
      ))}
      <p class="legend">
        <span>
          <i class="swatch" style={{ background: 'var(--worker)' }} />
          done
        </span>
        <span>
          <i class="swatch" style={{ background: 'var(--worker-idle)' }} />
          not done
        </span>
        <span>
          <i class="swatch" style={{ background: 'var(--dead)' }} />
          lost
        </span>
        <span>1 square = 1 task</span>
      </p>
    </>
  )
}

/** Whether all nodes are present, and no node is a replacement. */
function isComplete({ nodes }: WayView): boolean {
  return nodes.every(
    ({ state, isReplacement }) => !isReplacement && (state === 'leader' || state === 'worker'),
  )
}
