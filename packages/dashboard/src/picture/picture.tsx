import type { ClusterView, Figures, Node } from '@conclave/gateway'
import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useState } from 'preact/hooks'
import { useSize } from '../frame/use-size.ts'
import { inOffice } from '../live/cluster-state.ts'
import { useNames } from '../live/names.ts'
import { crowdHeight } from './crowd-layout.ts'
import { Crowd } from './crowd.tsx'
import { Dots } from './dots.tsx'
import { pathOfArc, pathOfWatch, taskArcs, watchLines, type PlacedNode } from './geometry.ts'
import { fitted, layOut, MIN_COLUMN, roomFor } from './layout.ts'

export interface PictureProps {
  readonly view: ClusterView
  readonly figures: Figures | undefined
  readonly onOpen: (nodeId: string) => void
}

/** Symbols for nodes that have no position in the election queue. */
const SYMBOLS: Readonly<Partial<Record<Node['state'], string>>> = {
  dead: '×',
  starting: '',
  frozen: 'II',
  isolated: '!',
}

/** A narrower panel shows only the name of its host. */
const LOAD_FITS = 170

/** The classes of the design. */
const CLASSES: Readonly<Record<Node['state'] | 'sick', string>> = {
  up: 'worker',
  leaving: 'worker',
  starting: 'starting',
  frozen: 'frozen',
  isolated: 'sick',
  sick: 'sick',
  dead: 'dead',
}

/** The hosts and their nodes. Above them, tasks go to the workers; below, each node watches the one before it. */
export function Picture({ view, figures, onOpen }: PictureProps): JSX.Element {
  const [frame, size] = useSize()
  const [hovered, hover] = useState<string>()
  const { width, height } = size
  const { panels, nodes: placed, column } = layOut(view.nodes, width)
  const isCrowd = width > 0 && column < MIN_COLUMN
  const { above, below } = roomFor(view.nodes)
  const neededHeight = isCrowd ? crowdHeight(view.nodes.length) : above + below
  // The full screen has more room than the nodes need.
  const middle = above + Math.round((height - neededHeight) / 2)
  const line = view.nodes
    .filter(({ place }) => place !== null)
    .toSorted((a, b) => a.place! - b.place!)
    .map(({ id }) => placed.get(id)!)
  const leader = inOffice(view.nodes)
  const workers = view.nodes
    .filter(({ id, state }) => id !== leader?.id && state === 'up')
    .map(({ id }) => placed.get(id)!)
  const arcs =
    leader === undefined
      ? new Map()
      : taskArcs(placed.get(leader.id)!, workers, { top: 44, bottom: middle - 30 })
  return (
    <div class="picture" ref={frame} style={{ '--height': `${neededHeight}px` }}>
      {isCrowd && <Crowd view={view} figures={figures} width={width} height={height} onOpen={onOpen} />}
      {width > 0 && !isCrowd && (
        <svg role="group" aria-label="Hosts, nodes, tasks in flight, and the order of the election">
          {panels.map(panel => (
            <g key={panel.x}>
              <rect class="host" x={panel.x} width={panel.width} height={height} rx="12" />
              <text class="host-name" x={panel.x + 16} y="25">
                {fitted(panel.name, panel.width - (panel.width < LOAD_FITS ? 20 : 100))}
              </text>
              <text x={panel.x + panel.width - 16} y="25" text-anchor="end">
                {panel.width >= LOAD_FITS &&
                  figures?.hosts[panel.name] &&
                  `CPU ${Math.round(figures.hosts[panel.name]!.cpu * 100)} %`}
              </text>
            </g>
          ))}
          {[...arcs].map(([id, arc]) => (
            <path key={id} class="task-line" pathLength={1} d={pathOfArc(arc)} />
          ))}
          <Watches line={line} top={middle + 74} hovered={hovered} />
          <Dots arcs={arcs} figures={figures} />
          {view.nodes.map(node => (
            <NodeMark
              key={node.seat}
              node={node}
              busy={figures?.nodes[node.id]?.busySlots ?? 0}
              x={placed.get(node.id)!.x}
              y={middle}
              column={column}
              onOpen={onOpen}
              onHover={hover}
            />
          ))}
        </svg>
      )}
    </div>
  )
}

function Watches({
  line,
  top,
  hovered,
}: {
  readonly line: readonly PlacedNode[]
  readonly top: number
  /** The lines of this node are highlighted. */
  readonly hovered: string | undefined
}): JSX.Element {
  const lines = watchLines(line)
  return (
    <g>
      {lines
        .map((watch, i) => (
          <g
            key={watch.from}
            class={`watch${i === 0 ? ' next' : ''}${watch.from === hovered || watch.to === hovered ? ' lit' : ''}`}
          >
            <path d={pathOfWatch(watch, top, top + 18)} />
            <path class="arrow" d={`M${watch.x1} ${top - 2}l-3.5 7h7z`} />
          </g>
        ))
        .toReversed()}
    </g>
  )
}

interface NodeMarkProps {
  readonly node: Node
  readonly busy: number
  readonly x: number
  readonly y: number
  readonly column: number
  readonly onOpen: (nodeId: string) => void
  readonly onHover: (nodeId: string | undefined) => void
}

/** Moves the focus to the next or previous node, and wraps around at the ends. */
function focusBeside(node: SVGGElement, step: 1 | -1): void {
  const all = [...node.ownerSVGElement!.querySelectorAll<SVGGElement>('[data-node]')]
  const byPlace = all.toSorted((a, b) => a.getBoundingClientRect().x - b.getBoundingClientRect().x)
  byPlace.at((byPlace.indexOf(node) + step) % byPlace.length)!.focus()
}

/** On a node with more slots, each segment of the ring stands for several. */
const MAX_SEGMENTS = 24

function NodeMark({ node, busy, x, y, column, onOpen, onHover }: NodeMarkProps): JSX.Element {
  const { id, state, place } = node
  const { find, hasReplicas } = useNames()
  const replica = find(id)
  // Other nodes get no number beside replicas, because their place in the election would look like a replica number.
  const numeral = hasReplicas ? replica?.place : place
  const segments = Math.min(node.slots, MAX_SEGMENTS)
  const lit = Math.min(segments, Math.ceil((busy * segments) / Math.max(1, node.slots)))
  const isLeader = (node.role === 'leader' || node.isStandIn === true) && state !== 'dead'
  const condition = state === 'up' && (node.isSick || node.healthProblem !== undefined) ? 'sick' : state
  const isNext = node.isSuccessor === true && !isLeader && condition === 'up'
  const office = node.isStandIn === true ? 'stands in' : hasReplicas ? 'leads queues' : 'leader'
  const trouble = node.absence === undefined ? condition : 'absent'
  const says = isLeader ? office : trouble !== 'up' ? trouble : isNext ? 'next in line' : ''
  const onKeyDown = (event: TargetedKeyboardEvent<SVGGElement>): void => {
    const { key, currentTarget } = event
    if (key === 'Enter' || key === ' ') onOpen(id)
    else if (key === 'ArrowLeft') focusBeside(currentTarget, -1)
    else if (key === 'ArrowRight') focusBeside(currentTarget, 1)
    else return
    event.preventDefault()
  }
  return (
    <g
      class={`node ${isLeader ? 'leader' : CLASSES[condition]}${isNext ? ' next' : ''}`}
      role="button"
      // In SVG, the name of this attribute is in lower case.
      tabindex={isLeader ? 0 : -1}
      data-node={id}
      transform={`translate(${x} ${y})`}
      onClick={() => onOpen(id)}
      onKeyDown={onKeyDown}
      onPointerEnter={() => onHover(id)}
      onPointerLeave={() => onHover(undefined)}
    >
      <rect class="hit" x={-column / 2} y="-34" width={column} height="102" />
      <rect class="ring" x="-38" y="-36" width="76" height="108" rx="10" />
      <circle class="halo" r="31" />
      <circle class="disc" r="25" />
      <circle class="core" r="15" />
      <circle class="slots" r="18" pathLength={segments} stroke-dasharray="0.8 0.2" />
      <circle
        class="busy"
        r="18"
        pathLength={segments}
        stroke-dasharray={`${'0.8 0.2 '.repeat(lit)}0 ${segments + 1}`}
      />
      <text class="place" y="5">
        {SYMBOLS[state] ?? numeral}
      </text>
      <text class="name" y="48">
        {fitted(replica?.shortName ?? id, column - 4)}
      </text>
      <text class="role" y="64">
        {says}
      </text>
    </g>
  )
}
