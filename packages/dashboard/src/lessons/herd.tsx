import type { ElectionView, HerdOptions, HerdView } from '@conclave/gateway'
import type { JSX } from 'preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { count, duration, number } from '../frame/format.ts'
import { ElectionFigure } from './election-figure.tsx'
import { LessonHead } from './lesson-head.tsx'
import { useLesson } from './use-lesson.ts'

/** The positions of the slider. The steps grow with the number. */
const SIZES = [3, 5, 10, 20, 40, 60, 100, 200, 400, 700, 1_000]

const NOBODY: ElectionView = { candidates: 0, isQuiet: false, lastEnd: null }

/** Two elections that differ only in what the candidates watch. */
export function Herd(): JSX.Element {
  const [position, setPosition] = useState(SIZES.indexOf(60))
  const { phase, view, failure, start, kill } = useLesson<HerdView, HerdOptions>('/lessons/herd')
  const size = SIZES[position]!
  const { all, predecessor } = view ?? { all: NOBODY, predecessor: NOBODY }
  const isReady = all.isQuiet && predecessor.isQuiet
  // `useEffect` would run after the paint, and replace a size that was chosen meanwhile.
  useLayoutEffect(() => start({ candidates: size }), [])
  return (
    <>
      <LessonHead
        lesson="herd"
        title="The herd effect"
        failure={failure}
        more={
          phase === 'ended'
            ? 'The lesson has ended, because another window runs it.'
            : isReady
              ? 'Many processes want to lead, and one may. Kill both leaders, and compare what the server must do.'
              : describeProgress(all, predecessor, size)
        }
      >
        <label for="candidates">Candidates</label>
        <input
          id="candidates"
          type="range"
          max={SIZES.length - 1}
          value={position}
          aria-valuetext={number(size)}
          onInput={({ currentTarget }) => setPosition(Number(currentTarget.value))}
          onChange={({ currentTarget }) => start({ candidates: SIZES[Number(currentTarget.value)]! })}
        />
        <output for="candidates">{number(size)}</output>
        {phase === 'ended' ? (
          <button class="btn" onClick={() => start({ candidates: size })}>
            Start again
          </button>
        ) : (
          <button class="btn kill" disabled={!isReady || all.candidates < 2} onClick={kill}>
            Kill both leaders
          </button>
        )}
      </LessonHead>
      <div class="elections">
        <ElectionFigure
          watch="all"
          title="Everybody watches the list"
          code="new LeaderElection(zk, path, { watch: 'all' })"
          election={all}
        >
          {all.lastEnd === null
            ? 'The list contains all candidates. When the leader disappears from it, the server notifies everybody.'
            : `${count(all.lastEnd.notified, 'candidate')} read the whole list again, but only one can lead. ${describeRest(all)}`}
        </ElectionFigure>
        <ElectionFigure
          watch="predecessor"
          title="Each candidate watches the one before it"
          code="new LeaderElection(zk, path) // the default"
          election={predecessor}
        >
          {predecessor.lastEnd === null
            ? 'The candidates stand in a queue. When the leader disappears, the server notifies only the next one.'
            : 'Only the next candidate read the list again, and now leads. The others kept waiting and sent nothing.'}
        </ElectionFigure>
      </div>
    </>
  )
}

function describeProgress(all: ElectionView, predecessor: ElectionView, size: number): string {
  if (all.lastEnd !== null) return 'The leaders are dead. The server notifies those who watch.'
  const joined = Math.min(all.candidates, predecessor.candidates)
  return `${number(joined)} of ${number(size)} candidates have connected. Each has its own session.`
}

function describeRest({ lastEnd }: ElectionView): string {
  const quietAfterMs = lastEnd?.quietAfterMs
  return quietAfterMs === null || quietAfterMs === undefined
    ? ''
    : `After ${duration(quietAfterMs)}, the others waited again.`
}
