import type { ElectionView, LeaderEnd } from '@conclave/gateway'
import type { JSX } from 'preact'
import { duration, number } from '../frame/format.ts'
import { spiral, type Point } from './spiral.ts'

const RADIUS = 186

export interface ElectionFigureProps {
  readonly watch: 'all' | 'predecessor'
  readonly title: string
  readonly code: string
  readonly election: ElectionView
  /** What happens, in one or two sentences. */
  readonly children: string
}

/** One election: the leader in the middle, and the waiting candidates around it. Each line is a watch. */
export function ElectionFigure({ watch, title, code, election, children }: ElectionFigureProps): JSX.Element {
  const { lastEnd } = election
  const took = lastEnd?.newLeaderAfterMs
  return (
    <figure class={watch === 'all' ? 'herd' : ''} aria-label={title}>
      <h2>{title}</h2>
      <Candidates watch={watch} election={election} />
      <dl class={lastEnd === null ? 'tally' : 'tally awake-now'}>
        <Figure name="notified" value={lastEnd?.notified} />
        <Figure name="requests" value={lastEnd?.requests} />
        <Figure name="names sent" value={lastEnd?.names} />
        <div>
          <dt>new leader after</dt>
          <dd>{took === null || took === undefined ? '–' : duration(took)}</dd>
        </div>
      </dl>
      <p class="more">{children}</p>
      <pre>{code}</pre>
    </figure>
  )
}

function Figure({ name, value }: { readonly name: string; readonly value: number | undefined }): JSX.Element {
  return (
    <div>
      <dt>{name}</dt>
      <dd>{value === undefined ? '–' : number(value)}</dd>
    </div>
  )
}

function Candidates({ watch, election }: Pick<ElectionFigureProps, 'watch' | 'election'>): JSX.Element {
  const { candidates, lastEnd, isQuiet } = election
  const hasLeader = lastEnd === null ? isQuiet : lastEnd.newLeaderAfterMs !== null
  const isDead = lastEnd !== null && !hasLeader
  // The dead leader stays in the middle until a new leader is elected.
  const points = spiral(isDead ? candidates + 1 : Math.max(1, candidates), RADIUS)
  const waiting = points.slice(1)
  const woken = wokenOf(lastEnd, hasLeader)
  const size = Math.max(2, Math.min(9, 74 / Math.sqrt(points.length)))
  const watches = waiting.map((point, i) => line(point, watch === 'all' ? points[0]! : points[i]!))
  const dots = waiting.map(([x, y]) => `M${x.toFixed(1)} ${y.toFixed(1)}h0`)
  return (
    <svg viewBox="-200 -200 400 400" role="img" aria-label={`${number(candidates)} candidates`}>
      {(hasLeader || isDead) && (
        <>
          <path class="lines" d={watches.join('')} />
          <path class="awake-lines" d={watches.slice(0, woken).join('')} />
        </>
      )}
      <path class="dots" stroke-width={size} d={dots.join('')} />
      <path class="awake" stroke-width={size * 1.25} d={dots.slice(0, woken).join('')} />
      {(hasLeader || isDead) && <circle class={isDead ? 'chief dead' : 'chief'} r={size / 2 + 4} />}
    </svg>
  )
}

/** How many waiting candidates were notified, not counting the new leader. */
function wokenOf(lastEnd: LeaderEnd | null, hasLeader: boolean): number {
  return lastEnd === null ? 0 : Math.max(0, lastEnd.notified - (hasLeader ? 1 : 0))
}

function line([x, y]: Point, [toX, toY]: Point): string {
  return `M${x.toFixed(1)} ${y.toFixed(1)}L${toX.toFixed(1)} ${toY.toFixed(1)}`
}
