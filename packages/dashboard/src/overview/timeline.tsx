import type { ClusterView, Election, TimelineEvent } from '@conclave/gateway'
import type { JSX } from 'preact'
import { duration } from '../frame/format.ts'
import { useSize } from '../frame/use-size.ts'
import { electionName, useNames, type Names } from '../live/names.ts'
import { ownPrograms, programName } from './programs.tsx'

const SPAN_MS = 600_000
/** The width of the names on the left. */
const LEFT = 100
const LANE = 29
const MAX_LANES = 3

/** The leaders of the last 10 minutes, and a lane for each program and host with the nodes that died, froze or joined. */
export function Timeline({ view }: { readonly view: ClusterView }): JSX.Element {
  const [frame, { width }] = useSize()
  const { events, atMs } = view
  const x = (timeMs: number): number =>
    LEFT + (width - LEFT) * (1 - Math.min(SPAN_MS, Math.max(0, atMs - timeMs)) / SPAN_MS)
  // There is room for only a few hosts, so those with events come first.
  const hosts = [...new Set([...events.toReversed(), ...view.nodes].map(({ host }) => host))].slice(
    0,
    MAX_LANES,
  )
  const rows = leaderRows(view)
  const top = (rows.length - 1) * LANE
  const lanes = [
    ...programLanes(view),
    ...hosts.toSorted().map(name => ({ name, events: events.filter(({ host }) => host === name) })),
  ]
  const bottom = top + 56 + Math.max(MAX_LANES, lanes.length) * LANE
  return (
    <section aria-labelledby="h-time">
      <div class="section-head">
        <h2 id="h-time">Last 10 minutes</h2>
      </div>
      <div class="timeline" ref={frame}>
        <svg height={bottom + 9} role="img" aria-label="Leaders, and nodes that died, froze or joined">
          {rows.map(({ name, terms }, row) => (
            <g key={row} transform={`translate(0 ${row * LANE})`}>
              <text x="0" y="17">
                {shortened(name)}
              </text>
              {terms.map(term => (
                <TermBar
                  key={term.fromMs}
                  term={term}
                  from={x(term.fromMs)}
                  to={term.toMs === null ? width : x(term.toMs) - 2}
                />
              ))}
            </g>
          ))}
          {lanes.map(({ name, events }, lane) => (
            <Lane
              key={lane}
              host={name}
              y={top + 47 + lane * LANE}
              width={width}
              marks={events.map(event => ({ event, at: x(event.atMs) }))}
            />
          ))}
          {(width < 500 ? [10, 5, 0] : [10, 8, 6, 4, 2, 0]).map(minutes => (
            <text
              key={minutes}
              x={x(atMs - minutes * 60_000)}
              y={bottom}
              text-anchor={minutes === 10 ? 'start' : minutes === 0 ? 'end' : 'middle'}
            >
              {minutes === 0 ? 'now' : `${minutes} min`}
            </text>
          ))}
        </svg>
      </div>
    </section>
  )
}

function programLanes(view: ClusterView): { name: string; events: TimelineEvent[] }[] {
  return ownPrograms(view).map(program => ({
    name: `${programName(program)} replicas`,
    events: program.events
      .filter(({ atMs }) => view.atMs - atMs < SPAN_MS)
      .map(({ atMs, kind }) => ({
        atMs,
        kind: kind === 'failed' ? 'died' : 'joined',
        nodeId: 'a replica',
        host: '',
        replacedAfterMs: null,
      })),
  }))
}

/** The cluster's own leaders, and those of the elections that have changed last. */
function leaderRows({ terms, elections = [] }: ClusterView): { name: string; terms: Election['terms'] }[] {
  const own = terms.map((term, i) => ({ ...term, id: term.nodeId, toMs: terms[i + 1]?.fromMs ?? null }))
  const changedAtMs = (election: Election): number => election.terms.at(-1)?.fromMs ?? 0
  const latest = elections.toSorted((a, b) => changedAtMs(b) - changedAtMs(a)).slice(0, MAX_LANES)
  const rows = elections
    .filter(each => latest.includes(each))
    .map(each => ({ ...each, name: electionName(each.path) }))
  if (rows.length === 0) return [{ name: 'leader', terms: own }]
  return own.length === 0 ? rows : [...rows, { name: 'queue leader', terms: own }]
}

function shortened(name: string): string {
  return name.length > 14 ? `${name.slice(0, 13)}…` : name
}

function TermBar({
  term: { id, toMs, tookOverInMs },
  from,
  to,
}: {
  readonly term: Election['terms'][number]
  readonly from: number
  readonly to: number
}): JSX.Element {
  const now = toMs === null ? ' now' : ''
  // A token with the scope `figures` gets no id.
  const name = useNames().full(id ?? '')
  const nameWidth = name.length * 7.3
  return (
    <g>
      <title>{tookOverInMs === null ? name : `${name}, failover: ${duration(tookOverInMs)}`}</title>
      <rect class={`term${now}`} x={from} y="0" width={Math.max(1, to - from)} height="26" rx="5" />
      {to - from > nameWidth + 20 && (
        <text class={`term-name${now}`} x={from + 10} y="17">
          {name}
        </text>
      )}
      {tookOverInMs !== null && to - from > nameWidth + 170 && (
        <text x={from + nameWidth + 20} y="17">
          took over in {duration(tookOverInMs)}
        </text>
      )}
    </g>
  )
}

interface Mark {
  readonly event: TimelineEvent
  readonly at: number
}

function Lane({
  host,
  y,
  width,
  marks,
}: {
  readonly host: string
  readonly y: number
  readonly width: number
  readonly marks: readonly Mark[]
}): JSX.Element {
  const names = useNames()
  return (
    <g>
      <text x="0" y={y + 4}>
        {shortened(host)}
      </text>
      <line class="lane" x1={LEFT} x2={width} y1={y} y2={y} />
      {marks.map(({ event, at }) => (
        <Symbol key={`${event.nodeId} ${event.kind} ${event.atMs}`} kind={event.kind} x={at} y={y} />
      ))}
      {labels(marks, width, names).map(({ text, x, anchor }) => (
        <text key={x} class="said" x={x} y={y + 4} text-anchor={anchor}>
          {text}
        </text>
      ))}
    </g>
  )
}

function Symbol({
  kind,
  x,
  y,
}: {
  readonly kind: TimelineEvent['kind']
  readonly x: number
  readonly y: number
}): JSX.Element {
  switch (kind) {
    case 'died':
      return <path class="mark-dead" d={`M${x - 4} ${y - 4}l8 8m0-8l-8 8`} />
    case 'froze':
    case 'isolated':
      return <path class="mark-frozen" d={`M${x - 2.5} ${y - 5}v10m5-10v10`} />
    case 'joined':
    case 'recovered':
      return <circle class="mark-joined" cx={x} cy={y} r="4" />
    case 'left':
      return <path class="mark-left" d={`M${x - 4} ${y}h8`} />
  }
}

interface Label {
  readonly text: string
  readonly x: number
  readonly anchor: 'start' | 'end'
}

/** Places each label to the right of its mark, or else to the left. Omits a label that would overlap something. */
function labels(marks: readonly Mark[], width: number, names: Names): readonly Label[] {
  const taken: [from: number, to: number][] = []
  return marks.toReversed().flatMap(({ event, at }): Label[] => {
    const text = describe({ ...event, nodeId: names.short(event.nodeId) })
    const long = text.length * 6.2
    const spans: [number, number][] = [
      [at + 12, at + 12 + long],
      [at - 12 - long, at - 12],
    ]
    const span = spans.find(
      ([from, to]) =>
        from > LEFT &&
        to <= width + 4 &&
        marks.every(mark => mark.at < from - 8 || mark.at > to + 8) &&
        taken.every(([a, b]) => to + 10 < a || from - 10 > b),
    )
    if (span === undefined) return []
    taken.push(span)
    const isRight = span[0] > at
    return [{ text, x: isRight ? span[0] : span[1], anchor: isRight ? 'start' : 'end' }]
  })
}

function describe({ kind, nodeId, replacedAfterMs }: TimelineEvent): string {
  if (kind !== 'died')
    return `${nodeId} ${{ froze: 'froze', isolated: 'was isolated', joined: 'joined', recovered: 'came back', left: 'left' }[kind]}`
  return replacedAfterMs === null
    ? `${nodeId} died`
    : `${nodeId} died, replaced in ${duration(replacedAfterMs)}`
}
